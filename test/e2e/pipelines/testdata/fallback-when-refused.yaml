about: What the first receiver refuses goes to the second, with the reason.
receiver: {/first: [{when: bad, status: 500}]}
unordered: [receiver /first]
files: {in.txt: "good\nbad\ngood too\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  fallback:
    - {http_client: {url: $RECEIVER/first, verb: POST, retries: 0}}
    - file: {path: $DIR/second.txt, codec: lines}
      processors: [{mapping: 'root = content() + if @fallback_error.contains("500") { " (500)" } else { "" }'}]
