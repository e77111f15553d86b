about: Names come from a cache that the first lines of the file have filled.
files: {in.txt: "{\"customer\":7,\"name\":\"Ada\"}\n{\"order\":1,\"customer\":7}\n"}
cache_resources: [{label: names, memory: {}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - switch:
        - check: this.exists("name")
          processors:
            - cache: {resource: names, operator: set, key: '${! json("customer") }', value: '${! json("name") }'}
            - mapping: root = deleted()
        - processors:
            - branch:
                processors: [{cache: {resource: names, operator: get, key: '${! json("customer") }'}}]
                result_map: root.name = content().string()
output: {file: {path: $DIR/out.txt, codec: lines}}
