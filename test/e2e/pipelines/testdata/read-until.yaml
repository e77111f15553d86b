about: A file is read until a line says that it is the last.
files: {in.txt: "1\n2\nlast\n4\n"}
input: {read_until: {check: content() == "last", input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}}}
output: {file: {path: $DIR/out.txt, codec: lines}}
