about: A cache adds up over the lines of a file.
files: {in.txt: "1\n2\n3\n"}
cache_resources: [{label: sums, memory: {}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - branch:
        processors:
          - cache: {resource: sums, operator: get, key: sum}
          - catch: [{mapping: root = 0}]
        result_map: 'meta sum = content().string().number()'
    - mapping: root = content().string().number() + @sum
    - cache: {resource: sums, operator: set, key: sum, value: '${! content() }'}
output: {file: {path: $DIR/out.txt, codec: lines}}
