about: Everything goes to two files, one after the other.
unordered: [a.txt, b.txt]
files: {in.txt: "1\n2\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    pattern: fan_out_sequential
    outputs:
      - {file: {path: $DIR/a.txt, codec: lines}}
      - {file: {path: $DIR/b.txt, codec: lines}, processors: [{mapping: root = "copy of " + content()}]}
