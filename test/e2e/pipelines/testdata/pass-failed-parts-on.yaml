about: With on-error pass a failed part goes on with its error on it, as in Benthos.
files: {in.txt: "{\"id\":1}\nnot json\n{\"id\":3}"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - mapping: root.v = this.id * 2
    - mapping: 'root = if errored() { "failed: " + content().string() } else { this }'
output: {file: {path: $DIR/out.txt, codec: lines}}
understudy: {on-error: pass}
