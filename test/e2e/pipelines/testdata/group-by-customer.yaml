about: The orders of a file are gathered by customer, and each customer gets one document.
files: {in.txt: "{\"c\":\"ada\",\"n\":1}\n{\"c\":\"brook\",\"n\":2}\n{\"c\":\"ada\",\"n\":3}"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - group_by_value: {value: '${! json("c") }'}
    - archive: {format: json_array}
output: {file: {path: '$DIR/${! json("0.c") }.json', codec: all-bytes}}
