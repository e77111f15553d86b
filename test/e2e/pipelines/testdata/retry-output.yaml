about: A receiver is away twice, and the file has Benthos try on.
receiver: {/one: [{times: 2, status: 503}]}
files: {in.txt: "1\n2\n"}
unordered: [receiver /one]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {retry: {backoff: {initial_interval: 1ms, max_interval: 2ms}, output: {http_client: {url: $RECEIVER/one, verb: POST, retries: 0}}}}
