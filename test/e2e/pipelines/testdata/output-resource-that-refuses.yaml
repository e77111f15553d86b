about: A producer that is a resource refuses one message for good. It is kept like with any other producer.
receiver: {/orders: [{when: '"id":2', status: 400}]}
unordered: [receiver /orders]
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n"}
output_resources: [{label: orders, http_client: {url: $RECEIVER/orders, verb: POST, retries: 0, max_in_flight: 1}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {resource: orders}
native: {output: {fallback: [{resource: orders}, {drop: {}}]}}
expect:
  why: Benthos tries such a message again for ever.
  stored: |
    {"id":2}
