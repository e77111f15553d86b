about: A service is asked no faster than a rate limit allows.
rate_limit_resources: [{label: slow, local: {count: 2, interval: 20ms}}]
files: {in.txt: "1\n2\n3\n4\n5\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline: {processors: [{rate_limit: {resource: slow}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
