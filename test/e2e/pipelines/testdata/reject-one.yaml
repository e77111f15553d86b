about: An output refuses what nobody expects. Here the failed-message store has it.
files: {in.txt: "{\"to\":\"a\"}\n{\"to\":\"?\"}\n{\"to\":\"a\"}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  switch:
    cases:
      - {check: this.to == "a", output: {file: {path: $DIR/a.txt, codec: lines}}}
      - {output: {reject: 'nobody knows ${! json("to") }'}}
native: {output: {switch: {cases: [{check: this.to == "a", output: {file: {path: $DIR/a.txt, codec: lines}}}, {output: {drop: {}}}]}}}
understudy: {retry: {max: 0}}
expect:
  why: Benthos tries such a message again for ever.
  stored: |
    {"to":"?"}
