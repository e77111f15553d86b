about: With a standby senders are answered although the receiver is away for a while, and the order of the requests stays.
standby: true
receiver: {/on: [{times: 3, status: 503}]}
requests: [{path: /in, body: one}, {path: /in, body: two}, {path: /in, body: three}]
input: {http_server: {address: $LISTEN, path: /in}}
output: {http_client: {url: $RECEIVER/on, verb: POST, retries: 0}}
native: {output: {http_client: {url: $RECEIVER/on, verb: POST, retries: 10, retry_period: 5ms}}}
