about: Lines are gathered for a short time and written together.
files: {in.txt: "1\n2\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    outputs: [{file: {path: $DIR/out.txt, codec: lines}}]
    batching: {period: 20ms, count: 100}
