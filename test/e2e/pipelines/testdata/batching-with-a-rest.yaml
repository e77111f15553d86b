about: Seven lines are sent in lists of three. The rest is sent when the pipeline is stopped.
files: {in.txt: "1\n2\n3\n4\n5\n6\n7\n"}
stop-after: '[4,5,6]'
stop-received: 7
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  http_client:
    url: $RECEIVER/lists
    verb: POST
    max_in_flight: 1
    batching: {count: 3, processors: [{archive: {format: json_array}}]}
expect:
  why: Benthos cuts off the request with the rest when the pipeline ends.
  receiver /lists: |
    [1,2,3]
    [4,5,6]
    [7]
