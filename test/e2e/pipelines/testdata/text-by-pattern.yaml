about: Lines of a log are taken apart by a pattern.
files: {in.txt: "2026-01-05 ERROR disk full\n2026-01-06 INFO all well\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
pipeline:
  processors:
    - mapping: root = content().string().re_find_object("(?P<day>\\S+) (?P<level>\\S+) (?P<text>.*)")
    - mapping: 'root = if this.level == "ERROR" { this.without("0") } else { deleted() }'
output: {file: {path: $DIR/out.txt, codec: lines}}
