about: One line of a file is no JSON. The good lines go on, and the bad one is kept.
files:
  in.txt: |
    {"id":1}
    {"id":2}
    not json
    {"id":4}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: root.double = this.id * 2}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the failed line as it was. Here it goes to the failed-message store.
  out.txt: |
    {"double":2}
    {"double":4}
    {"double":8}
  stored: |
    not json
