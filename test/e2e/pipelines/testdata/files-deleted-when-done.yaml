about: Files are deleted when they are done.
files: {a.txt: "1\n2\n", b.txt: "3\n"}
input: {file: {paths: [$DIR/a.txt, $DIR/b.txt], scanner: {lines: {}}, delete_on_finish: true}}
output: {file: {path: $DIR/out.txt, codec: lines}}
