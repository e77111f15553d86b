about: A receiver answers 400 to one of three orders. That one is kept at once, and the others go on.
receiver: {/orders: [{when: '"id":2', status: 400}]}
unordered: [receiver /orders]
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0, max_in_flight: 1}}
native: {output: {fallback: [{http_client: {url: $RECEIVER/orders, verb: POST, retries: 0, max_in_flight: 1}}, {drop: {}}]}}
expect:
  why: Benthos tries such a message again for ever.
  stored: |
    {"id":2}
