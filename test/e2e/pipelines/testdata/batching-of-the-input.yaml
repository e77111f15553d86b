about: The input gathers three lines, which are one message then.
files: {in.txt: "1\n2\n3\n4\n5\n6\n"}
input: {broker: {inputs: [{file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}], batching: {count: 3}}}
pipeline: {processors: [{archive: {format: json_array}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
