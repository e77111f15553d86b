about: Orders are checked against a schema. What violates it is kept.
files: {in.txt: "{\"id\":1}\n{\"id\":\"two\"}\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{json_schema: {schema: '{"type":"object","properties":{"id":{"type":"integer"}}}'}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes what violates the schema. Here the failed-message store has it.
  out.txt: |
    {"id":1}
    {"id":3}
  stored: |
    {"id":"two"}
