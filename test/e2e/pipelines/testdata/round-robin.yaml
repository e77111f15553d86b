about: Four messages go to two files in turn.
unordered: [a.txt, b.txt]
files: {in.txt: "1\n2\n3\n4\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    pattern: round_robin
    outputs:
      - {file: {path: $DIR/a.txt, codec: lines}}
      - {file: {path: $DIR/b.txt, codec: lines}}
