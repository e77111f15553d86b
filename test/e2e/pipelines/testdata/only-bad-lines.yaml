about: Nothing in a file is right. Each line is kept by itself, and no output is made.
files: {in.txt: "x\ny\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: root.id = this.id}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the failed lines. Here the failed-message store has them.
  out.txt: null
  stored: |
    x
    y
