about: Customers and their orders, from two files, become one document each.
files: {customers.csv: "id,name\n1,Ada\n2,Brook\n", orders.csv: "id,total\n2,20\n1,10\n"}
unordered: [out.txt]
input:
  sequence:
    sharded_join: {type: full-outer, id_path: id, iterations: 1, merge_strategy: replace}
    inputs:
      - {csv: {paths: [$DIR/customers.csv]}}
      - {csv: {paths: [$DIR/orders.csv]}}
output: {file: {path: $DIR/out.txt, codec: lines}}
