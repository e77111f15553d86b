about: A batch of four goes to a receiver one by one, which refuses two. Those two are in the file.
receiver: {/one: [{when: bad, status: 400}]}
files: {in.txt: "a\nbad1\nb\nbad2"}
unordered: [receiver /one, rest.txt]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}]}
output:
  fallback:
    - {http_client: {url: $RECEIVER/one, verb: POST, retries: 0}}
    - {file: {path: $DIR/rest.txt, codec: lines}}
expect:
  why: Benthos gives the fallback the whole batch, also what the receiver has. Here it gets only what was refused.
  receiver /one: |
    a
    b
  rest.txt: |
    bad1
    bad2
