about: All files that match a pattern, each written to one of its own with the name of the first.
files: {in/a.txt: alpha, in/b.txt: beta, in/c.log: no}
input: {file: {paths: [$DIR/in/*.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{mapping: root = content().uppercase()}]}
output: {file: {path: '$DIR/out/${! @path.filepath_split().index(1) }', codec: all-bytes}}
