about: The on-error does not take a failed message either. Then the store has it.
files: {in.txt: "1\nx\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{mapping: 'root = content().number() + 1'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
understudy: {retry: {max: 0}, on-error: {reject: not here}}
expect:
  why: Benthos has no on-error and writes the failed line.
  out.txt: |
    2
    4
  stored: |
    x
