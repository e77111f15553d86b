about: A workflow asks two services, the second with what the first has said.
receiver:
  /customer: [{body: '{"country":"DE"}'}]
  /tax: [{when: DE, body: '19'}]
files: {in.txt: "{\"id\":1}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - workflow:
        meta_path: ''
        branches:
          customer:
            processors: [{http: {url: $RECEIVER/customer, verb: POST}}]
            result_map: root.country = this.country
          tax:
            request_map: root = this.country
            processors: [{http: {url: $RECEIVER/tax, verb: POST}}]
            result_map: root.tax = content().number()
output: {file: {path: $DIR/out.txt, codec: lines}}
