about: JSON lines become a CSV file with a header of its own.
files: {in.jsonl: "{\"id\":1,\"name\":\"Ada\"}\n{\"id\":2,\"name\":\"Brook\"}"}
input: {file: {paths: [$DIR/in.jsonl], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - mapping: root = if batch_index() == 0 { "id;name\n" } else { "" } + "%v;%v".format(this.id, this.name)
    - archive: {format: lines}
output: {file: {path: $DIR/out.csv, codec: all-bytes}}
