about: The csv input reads two files one after the other.
files: {a.csv: "id,qty\n1,5\n2,6\n", b.csv: "id,qty\n3,7\n"}
input: {csv: {paths: [$DIR/a.csv, $DIR/b.csv]}}
output: {file: {path: $DIR/out.txt, codec: lines}}
