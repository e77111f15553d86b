about: A file with four orders is sent one by one to a receiver that refuses the second for good. Only that one is kept.
receiver: {/orders: [{when: '"id":2', status: 422}]}
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n{\"id\":4}"}
unordered: [receiver /orders]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {split: {size: 1}}]}
output: {http_client: {url: $RECEIVER/orders, verb: POST, retries: 0}}
native: {output: {fallback: [{http_client: {url: $RECEIVER/orders, verb: POST, retries: 0}}, {drop: {}}]}}
expect:
  why: Benthos tries such a part again for ever.
  stored: |
    {"id":2}
