about: Invoices and orders go through different steps.
files: {in.txt: "{\"type\":\"order\",\"n\":1}\n{\"type\":\"invoice\",\"n\":2}\n{\"type\":\"other\",\"n\":3}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - switch:
        - {check: this.type == "order", processors: [{mapping: root.order = this.n}]}
        - {check: this.type == "invoice", processors: [{mapping: root.invoice = this.n}, {mapping: 'root = this.merge({"due": 30})'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
