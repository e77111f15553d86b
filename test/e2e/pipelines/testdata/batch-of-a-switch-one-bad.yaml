about: Of a file with four orders two go to one target, one to another, and one has failed before.
files: {in.txt: "{\"id\":1}\n{\"id\":2}\nnot json\n{\"id\":4}"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {mapping: root.id = this.id + 0}]}
output:
  switch:
    cases:
      - {check: this.id == 2, output: {file: {path: $DIR/two.txt, codec: lines}}}
      - {output: {file: {path: $DIR/rest.txt, codec: lines}}}
expect:
  why: Benthos gives the failed part to the last target. Here the failed-message store has it.
  rest.txt: |
    {"id":1}
    {"id":4}
  stored: |
    not json
