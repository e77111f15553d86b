about: Two targets that share an output resource.
unordered: [out.txt]
files: {in.txt: "1\n2\n3\n"}
output_resources: [{label: sink, file: {path: $DIR/out.txt, codec: lines}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  switch:
    cases:
      - {check: content() == "2", output: {resource: sink}}
      - {output: {resource: sink}}
