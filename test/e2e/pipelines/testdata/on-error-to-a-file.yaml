about: Failed messages are written to a file with the reason and the step.
files: {in.txt: "1\nx\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{label: count, mapping: 'root = content().number() + 1'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
native:
  output:
    switch:
      cases:
        - check: errored()
          output: {file: {path: $DIR/bad.txt, codec: lines}, processors: [{mapping: root = "count could not do " + content()}]}
        - {output: {file: {path: $DIR/out.txt, codec: lines}}}
understudy:
  on-error:
    broker:
      outputs:
        - file: {path: $DIR/bad.txt, codec: lines}
          processors: [{mapping: 'root = if meta("error") != null { meta("error-step") + " could not do " + content().string() }'}]
