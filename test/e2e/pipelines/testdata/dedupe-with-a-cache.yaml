about: Orders that come twice are written once.
files: {in.txt: "{\"id\":1}\n{\"id\":2}\n{\"id\":1}\n{\"id\":3}\n{\"id\":2}\n"}
cache_resources: [{label: seen, memory: {}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{dedupe: {cache: seen, key: '${! json("id") }'}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
