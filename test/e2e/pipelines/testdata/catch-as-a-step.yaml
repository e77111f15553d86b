about: A step of its own mends what the step before could not do.
files: {in.txt: "{\"id\":1}\nnot json\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - mapping: root.id = this.id
    - catch: [{mapping: 'root = {"failed": content().string()}'}]
output: {file: {path: $DIR/out.txt, codec: lines}}
