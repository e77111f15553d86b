about: Three lines are packed into a tar file, which is compressed, and taken apart again.
files: {in.txt: "a\nb\nc"}
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline:
  processors:
    - unarchive: {format: lines}
    - archive: {format: tar, path: 'part-${! content() }.txt'}
    - compress: {algorithm: gzip}
    - decompress: {algorithm: gzip}
    - unarchive: {format: tar}
output: {file: {path: '$DIR/${! @archive_filename }', codec: all-bytes}}
