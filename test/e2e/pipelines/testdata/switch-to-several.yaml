about: An order goes to every target whose condition holds.
files: {in.txt: "{\"id\":1,\"sum\":5}\n{\"id\":2,\"sum\":5000}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  switch:
    cases:
      - {check: this.sum > 1000, continue: true, output: {file: {path: $DIR/large.txt, codec: lines}}}
      - {output: {file: {path: $DIR/all.txt, codec: lines}}}
