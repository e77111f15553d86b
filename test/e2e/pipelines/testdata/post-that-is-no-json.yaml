about: One of three requests is no JSON. It does not hold up the others.
requests:
  - {path: /orders, body: '{"id":1}'}
  - {path: /orders, body: oops}
  - {path: /orders, body: '{"id":3}'}
input: {http_server: {address: $LISTEN, path: /orders}}
pipeline: {processors: [{mapping: root.order = this.id}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the request that failed as it was. Here the failed-message store has it, and the sender is told.
  out.txt: |
    {"order":1}
    {"order":3}
  stored: |
    oops
