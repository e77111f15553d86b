about: The answer to a request has a status and a text of its own.
requests: [{path: /orders, body: '{"id":1}'}, {path: /orders, body: '{"id":-1}'}]
input:
  http_server:
    address: $LISTEN
    path: /orders
    sync_response: {status: '${! meta("status").or("200") }'}
pipeline:
  processors:
    - mapping: |
        root = if this.id > 0 { "taken" } else { "refused" }
        meta status = if this.id > 0 { "201" } else { "422" }
output: {sync_response: {}}
