about: Requests are sent on. One is refused for good, which holds up nobody.
receiver: {/on: [{when: bad, status: 400}]}
requests: [{path: /in, body: good}, {path: /in, body: bad}, {path: /in, body: good too}]
input: {http_server: {address: $LISTEN, path: /in}}
output: {http_client: {url: $RECEIVER/on, verb: POST, retries: 0}}
native: {output: {fallback: [{http_client: {url: $RECEIVER/on, verb: POST, retries: 0}}, {drop: {}}]}}
expect:
  why: Benthos gives the sender an error, who sends it again.
  stored: |
    bad
