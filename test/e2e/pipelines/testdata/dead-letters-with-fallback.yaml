about: The dead letter queue of Benthos's documentation, with reject_errored in a fallback.
unordered: [out.txt]
files: {in.txt: "{\"id\":1}\nnot json\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: root.v = this.id * 2}]}
output:
  fallback:
    - reject_errored: {file: {path: $DIR/out.txt, codec: lines}}
    - file: {path: $DIR/dlq.txt, codec: lines}
      processors: [{mapping: 'root = "dead: " + content()'}]
