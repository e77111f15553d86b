about: A file of five lines is sent two by two.
files: {in.txt: "1\n2\n3\n4\n5"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {split: {size: 2}}, {archive: {format: json_array}}]}
output: {http_client: {url: $RECEIVER/pairs, verb: POST, max_in_flight: 1}}
