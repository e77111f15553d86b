about: Each line of an order becomes a message that knows its order.
files:
  in.txt: |
    {"order":1,"lines":[{"sku":"a"},{"sku":"b"}]}
    {"order":2,"lines":[{"sku":"c"}]}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - mapping: |
        let order = this.order
        root = this.lines.map_each(l -> l.merge({"order": $order}))
    - unarchive: {format: json_array}
output: {file: {path: $DIR/out.txt, codec: lines}}
