about: The lines of a file are sent to a service at the same time, and stay in their order.
receiver: {/up: [{when: a, body: A}, {when: b, body: B}, {when: c, body: C}]}
files: {in.txt: "a\nb\nc"}
unordered: [receiver /up]
input: {file: {paths: [$DIR/in.txt], scanner: {to_the_end: {}}}}
pipeline: {processors: [{unarchive: {format: lines}}, {parallel: {cap: 3, processors: [{http: {url: $RECEIVER/up, verb: POST}}]}}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
