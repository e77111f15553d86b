about: A file with four orders is sent one by one to a receiver that does not take the third at first. The others are not sent again.
receiver: {/orders: [{when: '"id":3', times: 3, status: 503}]}
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n{\"id\":4}"}
unordered: [receiver /orders]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {split: {size: 1}}]}
output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0}}
native: {output: {retry: {backoff: {initial_interval: 5ms}, output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0}}}}}
