about: One file is read after the other, as a sequence of inputs.
files: {a.txt: "1\n2\n", b.txt: "3\n"}
input:
  sequence:
    inputs:
      - {file: {paths: [$DIR/a.txt], scanner: {lines: {}}}}
      - {file: {paths: [$DIR/b.txt], scanner: {lines: {}}}}
output: {file: {path: $DIR/out.txt, codec: lines}}
