about: The http_client itself sends the four orders of a file one by one, and the receiver does not take the third at first.
receiver: {/orders: [{when: '"id":3', times: 3, status: 503}]}
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n{\"id\":4}"}
unordered: [receiver /orders]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}]}
output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0, batch_as_multipart: false}}
expect:
  why: Benthos does not send the rest of a file that has come to its end.
  receiver /orders: |
    {"id":1}
    {"id":2}
    {"id":3}
    {"id":4}
