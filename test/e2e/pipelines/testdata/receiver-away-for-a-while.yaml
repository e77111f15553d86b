about: The receiver answers 503 for a while. Nothing overtakes the message that waits.
receiver: {/orders: [{times: 5, status: 503}]}
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0, max_in_flight: 1}}
understudy: {retry: {max: 10, delay: 5ms}}
native: {output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 10, retry_period: 5ms, max_in_flight: 1}}}
