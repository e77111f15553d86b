about: A step fails twice and then works. The workflow tries it again.
files: {in.txt: "1\n2\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
receiver: {/check: [{when: '2', times: 2, status: 500}, {body: checked}]}
pipeline: {processors: [{http: {url: $RECEIVER/check, verb: POST, retries: 0}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
native: {pipeline: {processors: [{retry: {backoff: {initial_interval: 5ms}, processors: [{http: {url: $RECEIVER/check, verb: POST, retries: 0}}]}}]}}
understudy: {retry: {max: 5, delay: 5ms, steps: all}}
