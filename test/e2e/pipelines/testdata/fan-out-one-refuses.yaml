about: Everything goes to a file and to a receiver, which is away at first. The file has each line once.
receiver: {/copy: [{times: 3, status: 503}]}
unordered: [out.txt, receiver /copy]
files: {in.txt: "1\n2\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    pattern: fan_out
    outputs:
      - {file: {path: $DIR/out.txt, codec: lines}}
      - {http_client: {url: $RECEIVER/copy, verb: POST, retries: 0}}
