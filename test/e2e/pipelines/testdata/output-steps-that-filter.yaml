about: The steps of an output leave some lines out, and change the others.
files: {in.txt: "1\n2\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {file: {path: $DIR/out.txt, codec: lines}, processors: [{mapping: 'root = if content() == "2" { deleted() } else { "=" + content().string() }'}]}
