about: A spreadsheet's CSV with semicolons, quotes and decimal commas.
files:
  in.csv: |
    Artikel;Preis
    "Schraube; lang";1,50
    Mutter;0,20
input: {file: {paths: [$DIR/in.csv], scanner: {csv: {custom_delimiter: ';'}}}}
pipeline: {processors: [{mapping: 'root = {"article": this.Artikel, "price": this.Preis.replace_all(",", ".").number()}'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
