about: An export with one large list becomes a line for each element.
files: {orders.json: '[{"id":1,"sum":10},{"id":2,"sum":20},{"id":3,"sum":30}]'}
input: {file: {paths: [$DIR/orders.json], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: json_array}
    - mapping: root.line = "%v;%v".format(this.id, this.sum)
output: {file: {path: $DIR/out.txt, codec: lines}}
