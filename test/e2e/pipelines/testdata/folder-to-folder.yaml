about: A folder of files, in Benthos with the file input, here with the fs consumer and producer.
files: {in/a.txt: alpha, in/b.txt: beta}
input: {file: {paths: [$DIR/in/*.txt], scanner: {to_the_end: {}}, delete_on_finish: true}}
pipeline: {processors: [{mapping: root = content().uppercase()}]}
output: {file: {path: '$DIR/out/${! @path.filepath_split().index(1) }', codec: all-bytes}}
understudy:
  consumer: {fs: {directory: $DIR/in, quiet: 0s}}
  producer: {fs: {directory: $DIR/out, create: true, name: '${! @fs_name }'}}
