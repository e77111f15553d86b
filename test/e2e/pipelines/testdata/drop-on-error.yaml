about: A copy for statistics may get lost, the orders may not.
receiver: {/statistics: [{status: 500}]}
unordered: [out.txt]
files: {in.txt: "1\n2\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    outputs:
      - {file: {path: $DIR/out.txt, codec: lines}}
      - {drop_on: {error: true, output: {http_client: {url: $RECEIVER/statistics, verb: POST, retries: 0}}}}
