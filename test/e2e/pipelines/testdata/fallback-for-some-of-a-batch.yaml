about: A file with three lines goes to a receiver that refuses the second. Only that goes to the fallback.
receiver: {/first: [{when: bad, status: 500}]}
files: {in.txt: "good\nbad\ngood too"}
unordered: [receiver /first]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}]}
output:
  fallback:
    - {http_client: {url: $RECEIVER/first, verb: POST, retries: 0, batch_as_multipart: false}}
    - {file: {path: $DIR/second.txt, codec: lines}}
expect:
  why: Benthos's http_client does not say which parts of a batch were taken, so all of them go to the fallback.
  receiver /first: |
    good
    good too
  second.txt: |
    bad
