about: Metadata may hold numbers, lists and times, and the next step finds them so.
files: {in.txt: "x\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - mapping: |
        meta n = 7
        meta list = ["a", "b"]
        meta time = "2026-01-01T00:00:00Z".ts_parse("2006-01-02T15:04:05Z")
    - mapping: 'root = {"n": @n.type(), "list": @list.length(), "time": @time.ts_format("2006")}'
output: {file: {path: $DIR/out.txt, codec: lines}}
