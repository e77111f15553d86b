about: Each order goes to the books, the large ones to the boss as well, and the rest nowhere else.
files: {in.txt: "{\"a\":1}\n{\"a\":200}\n{\"a\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  switch:
    cases:
      - {check: 'true', continue: true, output: {file: {path: $DIR/books.txt, codec: lines}}}
      - {check: this.a > 100, output: {file: {path: $DIR/boss.txt, codec: lines}}}
      - {output: {drop: {}}}
