about: Only paid orders are written.
files: {in.txt: "{\"id\":1,\"paid\":true}\n{\"id\":2,\"paid\":false}\n{\"id\":3,\"paid\":true}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: 'root = if !this.paid { deleted() }'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
