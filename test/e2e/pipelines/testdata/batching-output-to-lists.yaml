about: Six lines are written as two files with a list of three each.
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n{\"id\":4}\n{\"id\":5}\n{\"id\":6}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    outputs: [{file: {path: '$DIR/list-${! json("0.id") }.json', codec: all-bytes}}]
    batching: {count: 3, processors: [{archive: {format: json_array}}]}
