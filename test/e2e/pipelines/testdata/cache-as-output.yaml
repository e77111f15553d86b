about: Messages are written to a file cache by their key.
files: {in.txt: "{\"id\":\"a\"}\n{\"id\":\"b\"}\n", cache/a: old}
cache_resources: [{label: folder, file: {directory: $DIR/cache}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {cache: {target: folder, key: '${! json("id") }'}}
