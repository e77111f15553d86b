about: A file is taken as a whole and cut into lines, of which one is bad. The good parts go on, the bad one goes to the on-error.
files: {in.txt: "{\"id\":1}\n{\"id\":2}\nnot json\n{\"id\":4}\n{\"id\":5}"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - mapping: root.v = this.id * 2
output: {file: {path: $DIR/out.txt, codec: lines}}
native:
  output:
    switch:
      cases:
        - {check: errored(), output: {file: {path: $DIR/bad.txt, codec: lines}}}
        - {output: {file: {path: $DIR/out.txt, codec: lines}}}
understudy:
  on-error: {file: {path: $DIR/bad.txt, codec: lines}}
