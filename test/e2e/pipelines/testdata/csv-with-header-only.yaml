about: A CSV file with a header and no lines makes no output.
files: {in.csv: "id,name\n"}
input: {file: {paths: [$DIR/in.csv], scanner: {csv: {}}}}
output: {file: {path: $DIR/out.txt, codec: lines}}
