about: With a standby senders are answered as soon as it has the message. One request that is no JSON holds up nobody.
standby: true
requests:
  - {path: /orders, body: '{"id":1}'}
  - {path: /orders, body: oops}
  - {path: /orders, body: '{"id":3}'}
  - {path: /orders, body: '{"id":4}'}
input: {http_server: {address: $LISTEN, path: /orders}}
pipeline: {processors: [{mapping: root.order = this.id}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the request that failed as it was. Here the failed-message store has it.
  out.txt: |
    {"order":1}
    {"order":3}
    {"order":4}
  stored: |
    oops
