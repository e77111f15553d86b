about: A CSV file with a header becomes JSON lines, with numbers as numbers.
files:
  orders.csv: |
    order,customer,amount
    1001,Ada,12.50
    1002,"Brook, Inc.",7
    1003,Cato,0.99
input: {file: {paths: [$DIR/orders.csv], scanner: {csv: {}}}}
pipeline:
  processors:
    - mapping: |
        root = this
        root.amount = this.amount.number()
output: {file: {path: $DIR/out.jsonl, codec: lines}}
