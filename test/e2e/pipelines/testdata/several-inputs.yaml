about: Two files and a generator feed one output.
files: {a.txt: "1\n2\n", b.txt: "3\n"}
unordered: [out.txt]
input:
  broker:
    inputs:
      - {file: {paths: [$DIR/a.txt], scanner: {lines: {}}}}
      - {file: {paths: [$DIR/b.txt], scanner: {lines: {}}}, processors: [{mapping: 'root = "b" + content().string()'}]}
      - {generate: {count: 2, interval: '', mapping: 'root = "tick"'}}
output: {file: {path: $DIR/out.txt, codec: lines}}
