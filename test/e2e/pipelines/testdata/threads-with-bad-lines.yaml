about: Several lines at a time are worked on, and every third is bad.
files: {in.txt: "1\n2\nx3\n4\n5\nx6\n7\n8\nx9\n"}
unordered: [out.txt, stored]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {threads: 4, processors: [{mapping: root = content().number() * 2}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
expect:
  why: Benthos writes the failed lines. Here the failed-message store has them.
  out.txt: |
    2
    4
    8
    10
    14
    16
  stored: |
    x3
    x6
    x9
