about: Events are added to a file for their day, which is there already.
files: {2026-01-05.txt: "old\n", in.txt: "{\"at\":\"2026-01-05T23:00:00Z\"}\n{\"at\":\"2026-01-06T01:00:00Z\"}\n{\"at\":\"2026-01-05T23:30:00Z\"}\n"}
input: {file: {paths: [$DIR/in.txt], scanner: {lines: {}}}}
output: {file: {path: '$DIR/${! json("at").ts_format("2006-01-02") }.txt', codec: lines}}
