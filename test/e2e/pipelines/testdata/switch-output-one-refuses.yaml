about: A batch of four goes to two targets, and one refuses its part four times. Only that part is tried again.
receiver:
  /: [{times: 4, status: 503}]
input: {generate: {count: 4, interval: "", batch_size: 4, mapping: root.id = counter()}}
output:
  switch:
    cases:
      - check: this.id == 3
        output: {http_client: {url: $RECEIVER/, verb: POST, retries: 0, retry_period: 10ms}}
      - output: {file: {path: $DIR/out.txt, codec: lines}}
