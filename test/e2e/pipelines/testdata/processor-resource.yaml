about: A mapping that two steps share, and an input that is a resource.
files: {in.txt: "a\n"}
input_resources: [{label: lines, file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}]
processor_resources: [{label: twice, mapping: root = content() + content()}]
input: {resource: lines}
pipeline: {processors: [{resource: twice}, {resource: twice}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
