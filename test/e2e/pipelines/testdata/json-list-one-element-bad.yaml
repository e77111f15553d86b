about: One element of a list lacks its amount. The others go on, and each part that fails is kept by itself.
files: {orders.json: '[{"id":1,"sum":10},{"id":2},{"id":3,"sum":30},{"id":4,"sum":"x"}]'}
input: {file: {paths: [$DIR/orders.json], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: json_array}}, {mapping: root.with_tax = this.sum * 2}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes failed parts as they were. Here the failed-message store has them.
  out.txt: |
    {"with_tax":20}
    {"with_tax":60}
  stored: |
    {"id":2}
    {"id":4,"sum":"x"}
