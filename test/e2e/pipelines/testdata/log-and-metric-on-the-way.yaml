about: Steps that only log and count leave the message as it is.
files: {in.txt: "100 % of 5\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - log: {message: 'got ${! content() }', fields_mapping: root.size = content().length()}
    - metric: {type: counter, name: orders_seen}
output: {file: {path: $DIR/out.txt, codec: lines}}
