about: An empty list makes no output, and holds up nothing.
files: {a.json: '[]', b.json: '[{"id":1}]'}
input: {file: {paths: [$DIR/a.json, $DIR/b.json], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: json_array}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
