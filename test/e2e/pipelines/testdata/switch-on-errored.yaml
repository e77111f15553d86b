about: The dead letter queue of Benthos's documentation, with errored() in a switch.
unordered: [out.txt]
files: {in.txt: "{\"id\":1}\nnot json\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: root.v = this.id * 2}]}
output:
  switch:
    cases:
      - {check: errored(), output: {file: {path: $DIR/dlq.txt, codec: lines}}}
      - {output: {file: {path: $DIR/out.txt, codec: lines}}}
