about: JSON documents over several lines, with nothing between them but space.
files:
  in.json: |
    {
      "id": 1
    }
    {"id": 2} {"id": 3}
input: {file: {paths: [$DIR/in.json], scanner: {json_documents: {}}}}
output: {file: {path: $DIR/out.txt, codec: lines}}
