about: Several lines at a time are worked on.
files: {in.txt: "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n11\n12\n"}
unordered: [out.txt]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {threads: 4, processors: [{mapping: root = content().number() * 2}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
