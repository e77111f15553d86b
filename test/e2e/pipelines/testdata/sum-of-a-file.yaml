about: The amounts of a file are added up to one figure.
files: {in.txt: "{\"a\":1}\n{\"a\":2}\n{\"a\":39}"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - mapping: 'root = if batch_index() == 0 { {"sum": json("a").from_all().sum()} } else { deleted() }'
output: {file: {path: $DIR/out.txt, codec: lines}}
