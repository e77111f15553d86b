about: An empty file between two others.
files: {a.txt: "one\n", b.txt: '', c.txt: "three\n"}
input: {file: {paths: [$DIR/a.txt, $DIR/b.txt, $DIR/c.txt], scanner: {lines: {}}}}
output: {file: {path: $DIR/out.txt, codec: lines}}
