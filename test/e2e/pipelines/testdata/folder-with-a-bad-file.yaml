about: One of three files of a folder is no JSON. It is kept, and leaves the folder as the others do.
files: {in/a.json: '{"id":1}', in/b.json: '{"id":', in/c.json: '{"id":3}'}
input: {file: {paths: [$DIR/in/*.json], scanner: {to_the_end: {}}, delete_on_finish: true}}
pipeline: {processors: [{mapping: root.order = this.id}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
understudy:
  consumer: {fs: {directory: $DIR/in, quiet: 0s}}
expect:
  why: Benthos writes the file that failed as it was. Here the failed-message store has it.
  out.txt: |
    {"order":1}
    {"order":3}
  stored: |
    {"id":
