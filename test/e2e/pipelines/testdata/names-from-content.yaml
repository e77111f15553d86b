about: Each customer has a file, in a folder that is not there yet.
files: {in.txt: "{\"c\":\"ada\",\"n\":1}\n{\"c\":\"brook\",\"n\":2}\n{\"c\":\"ada\",\"n\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {file: {path: '$DIR/by/${! this.c }/orders.txt', codec: lines}}
