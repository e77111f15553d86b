about: Lists of two go to a receiver that refuses the first one at first. Nothing is missing, and nothing comes twice.
receiver: {/lists: [{times: 1, status: 503}]}
files: {in.txt: "1\n2\n3\n4\n"}
unordered: [receiver /lists]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  http_client:
    url: $RECEIVER/lists
    verb: POST
    retries: 0
    batching: {count: 2, processors: [{archive: {format: json_array}}]}
expect:
  why: Benthos ends before it has sent the first list again.
  receiver /lists: |
    [1,2]
    [3,4]
