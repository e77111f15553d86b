about: A client posts four lines at once, and one is no JSON. The good ones go on, and the client is told that all are taken.
requests: [{path: /lines, body: "{\"id\":1}\n{\"id\":2}\noops\n{\"id\":4}"}, {path: /lines, body: '{"id":5}'}]
input: {http_server: {address: $LISTEN, path: /lines}}
pipeline: {processors: [{unarchive: {format: lines}}, {mapping: root.order = this.id}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the line that failed as it was. Here the failed-message store has it.
  out.txt: |
    {"order":1}
    {"order":2}
    {"order":4}
    {"order":5}
  stored: |
    oops
