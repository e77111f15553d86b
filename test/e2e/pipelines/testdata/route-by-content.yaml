about: Orders are written to a file by country, and to one for the rest.
files: {in.txt: "{\"id\":1,\"to\":\"DE\"}\n{\"id\":2,\"to\":\"FR\"}\n{\"id\":3,\"to\":\"PT\"}\n{\"id\":4,\"to\":\"DE\"}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output:
  switch:
    cases:
      - {check: this.to == "DE", output: {file: {path: $DIR/de.txt, codec: lines}}}
      - {check: this.to == "FR", output: {file: {path: $DIR/fr.txt, codec: lines}}}
      - {output: {file: {path: $DIR/rest.txt, codec: lines}}}
