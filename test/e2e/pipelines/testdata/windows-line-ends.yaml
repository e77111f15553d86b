about: A file from Windows, with empty lines and no line end at its end, is read line by line.
files: {in.txt: "one\r\n\r\ntwo\r\n\r\nthree"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: 'root = "[" + content().string() + "]"'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
