about: The receiver answers 503 for a while, and the workflow says nothing of retries. It tries until it works, in the order of the file.
receiver: {/orders: [{times: 3, status: 503}]}
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0, max_in_flight: 1}}
native: {output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 10, retry_period: 5ms, max_in_flight: 1}}}
