about: reject_errored gives a failed message back to its source. Here the failed-message store has it.
unordered: [out.txt]
files: {in.txt: "{\"id\":1}\nnot json\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: root.v = this.id * 2}]}
output: {reject_errored: {file: {path: $DIR/out.txt, codec: lines}}}
native: {output: {fallback: [{reject_errored: {file: {path: $DIR/out.txt, codec: lines}}}, {drop: {}}]}}
expect:
  why: Benthos tries such a message again for ever.
  stored: |
    not json
