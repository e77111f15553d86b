about: A CSV is taken as a whole and taken apart by a step, which cannot read it because a row is too short. All of it is kept.
files: {in.csv: "id,name\n1,Ada\n2\n"}
input: {file: {paths: [$DIR/in.csv], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: csv}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the file that it could not take apart. Here the failed-message store has it.
  out.txt: null
  stored: |
    id,name\n1,Ada\n2
