about: Variables that nobody has set have their defaults.
input: {generate: {count: '${PIPELINES_TEST_UNSET:2}', interval: '', mapping: 'root = "${PIPELINES_TEST_UNSET:hello}"'}}
output: {file: {path: $DIR/out.txt, codec: lines}}
