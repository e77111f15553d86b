about: A request goes to a file and gets an answer.
requests: [{path: /orders, body: '{"id":1}'}]
input: {http_server: {address: $LISTEN, path: /orders}}
output:
  broker:
    pattern: fan_out_sequential
    outputs:
      - {file: {path: $DIR/out.txt, codec: lines}}
      - {sync_response: {}, processors: [{mapping: 'root = "order %v is taken".format(this.id)'}]}
