about: A client sends an order twice because it has missed the answer. The message-id keeps it from being done twice.
requests:
  - {path: /orders, body: '{"id":1}', headers: {Idempotency-Key: a}}
  - {path: /orders, body: '{"id":1}', headers: {Idempotency-Key: a}}
  - {path: /orders, body: '{"id":2}', headers: {Idempotency-Key: b}}
input: {http_server: {address: $LISTEN, path: /orders}}
output: {file: {path: $DIR/out.txt, codec: lines}}
understudy: {message-id: meta("Idempotency-Key")}
expect:
  why: Benthos does not know a message again without a cache, which would drop one whose first attempt failed.
  out.txt: |
    {"id":1}
    {"id":2}
