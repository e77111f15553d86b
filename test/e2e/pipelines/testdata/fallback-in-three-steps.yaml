about: The first receiver is away, the second refuses one message, and the file takes that.
receiver: {/one: [{status: 503}], /two: [{when: '2', status: 400}]}
files: {in.txt: "1\n2\n3\n"}
unordered: [receiver /two]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  fallback:
    - {http_client: {url: $RECEIVER/one, verb: POST, retries: 0}}
    - {http_client: {url: $RECEIVER/two, verb: POST, retries: 0}}
    - {file: {path: $DIR/rest.txt, codec: lines}, processors: [{mapping: 'root = content().string() + " " + @fallback_error.or("none").contains("400").string()'}]}
