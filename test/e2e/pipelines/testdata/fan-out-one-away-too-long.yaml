about: One of two receivers is away for longer than a produce may take. The other one has each message once all the same.
receiver: {/away: [{times: 2, status: 503}]}
unordered: [receiver /here, receiver /away]
files: {in.txt: "1\n2\n3\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  broker:
    outputs:
      - {http_client: {url: $RECEIVER/here, verb: POST, retries: 0}}
      - {http_client: {url: $RECEIVER/away, verb: POST, retries: 0}}
understudy: {retry: {max: 1000, timeout: 50ms, delay: 1ms, max-delay: 1ms}, restart: {after: 1000}}
