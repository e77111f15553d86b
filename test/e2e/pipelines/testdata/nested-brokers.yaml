about: Lines go to two places in turn, and a copy of each to a third.
files: {in.txt: "1\n2\n3\n4\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    outputs:
      - {file: {path: $DIR/all.txt, codec: lines}}
      - broker: {pattern: round_robin, outputs: [{file: {path: $DIR/odd.txt, codec: lines}}, {file: {path: $DIR/even.txt, codec: lines}}]}
