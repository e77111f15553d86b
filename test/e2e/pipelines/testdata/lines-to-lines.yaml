about: Each line of a file is a message, and the order stays.
files:
  in.txt: |
    {"id":1,"name":"Ada"}
    {"id":2,"name":"Brook"}
    {"id":3,"name":"Cato"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - mapping: |
        root.customer = this.name.uppercase()
        root.number = this.id
output: {file: {path: $DIR/out.txt, codec: lines}}
