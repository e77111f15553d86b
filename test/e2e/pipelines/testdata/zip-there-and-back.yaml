about: A zip file with two documents becomes a file for each.
files: {in.txt: "a\nb"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - archive: {format: zip, path: '${! content() }.txt'}
    - unarchive: {format: zip}
output: {file: {path: '$DIR/out/${! @archive_filename }', codec: all-bytes}}
