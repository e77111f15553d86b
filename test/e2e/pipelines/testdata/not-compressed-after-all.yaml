about: One of two files is not compressed, though its name says so. It is kept as it is.
files: {a.gz: plain text}
input:
  sequence:
    inputs:
      - {file: {paths: [$DIR/a.gz], scanner: {to_the_end: {}}}}
      - {generate: {count: 1, interval: '', mapping: 'root = "packed".compress("gzip")'}}
pipeline: {processors: [{decompress: {algorithm: gzip}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the file that it could not unpack. Here the failed-message store has it.
  out.txt: |
    packed
  stored: |
    plain text
