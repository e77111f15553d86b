about: A batch is sent as one request with an archive in it.
files: {in.txt: "a\nb\nc"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {archive: {format: concatenate}}]}
output: {http_client: {url: $RECEIVER/all, verb: POST}}
