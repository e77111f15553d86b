about: Two of the four lines of a file are the same, and the file comes as one message.
files: {in.txt: "a\nb\na\nc"}
cache_resources: [{label: seen, memory: {}}]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {dedupe: {cache: seen, key: '${! content() }'}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
