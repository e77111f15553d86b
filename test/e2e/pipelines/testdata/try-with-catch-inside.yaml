about: Steps that belong together stop at the first failure, which is caught in the same service.
files: {in.txt: "{\"id\":1}\nnot json\n{\"id\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - processors:
        - try: [{mapping: root.id = this.id + 1}, {mapping: root.id = this.id * 10}]
        - catch: [{mapping: root = "bad line"}]
output: {file: {path: $DIR/out.txt, codec: lines}}
