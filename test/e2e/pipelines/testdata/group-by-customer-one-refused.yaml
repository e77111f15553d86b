about: The orders of a file are gathered by customer and sent. The receiver refuses one document at first, and gets it whole later.
receiver:
  /docs: [{when: ada, times: 2, status: 503}]
unordered: [receiver /docs]
files: {in.txt: "{\"c\":\"ada\",\"n\":1}\n{\"c\":\"brook\",\"n\":2}\n{\"c\":\"ada\",\"n\":3}"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - group_by_value: {value: '${! json("c") }'}
    - archive: {format: json_array}
output: {http_client: {url: $RECEIVER/docs, verb: POST, retries: 0, retry_period: 10ms}}
expect:
  why: A message that comes again after group_by_value and archive is incomplete in Benthos, and other parts come twice.
  receiver /docs: |
    [{"c":"ada","n":1},{"c":"ada","n":3}]
    [{"c":"brook","n":2}]
