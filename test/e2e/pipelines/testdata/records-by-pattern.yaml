about: A log whose entries have several lines each is taken apart at the dates.
files: {in.log: "2026-01-01 start\n  at one\n2026-01-02 stop\n  at two\n  at three\n"}
input: {file: {paths: [$DIR/in.log], scanner: {re_match: {pattern: '(?m)^\d\d\d\d-'}}}}
pipeline: {processors: [{mapping: 'root.entry = content().string()'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
