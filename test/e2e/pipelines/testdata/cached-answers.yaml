about: A service is asked once for each country, the cache knows the rest.
receiver:
  /tax: [{when: DE, times: 1, body: '19'}, {when: FR, times: 1, body: '20'}, {status: 500}]
files: {in.txt: "DE\nFR\nDE\nFR\nDE\n"}
cache_resources: [{label: taxes, memory: {}}]
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - cached: {cache: taxes, key: '${! content() }', processors: [{http: {url: $RECEIVER/tax, verb: POST, retries: 0}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
