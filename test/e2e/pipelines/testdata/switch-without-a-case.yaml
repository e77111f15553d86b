about: In strict mode an order without a target is a failure.
files: {in.txt: "{\"to\":\"a\"}\n{\"to\":\"b\"}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  switch:
    strict_mode: true
    cases:
      - {check: this.to == "a", output: {file: {path: $DIR/a.txt, codec: lines}}}
      - {check: this.to == "c", output: {drop: {}}}
native: {output: {switch: {cases: [{check: this.to == "a", output: {file: {path: $DIR/a.txt, codec: lines}}}, {output: {drop: {}}}]}}}
understudy: {retry: {max: 0}}
expect:
  why: Benthos tries such a message again for ever.
  stored: |
    {"to":"b"}
