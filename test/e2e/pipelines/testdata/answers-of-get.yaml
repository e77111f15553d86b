about: A source is asked until it has nothing more.
receiver: {/next: [{times: 1, body: one}, {times: 1, body: two}, {status: 404}]}
input: {read_until: {check: content() == "two", input: {http_client: {url: $RECEIVER/next, verb: GET, retries: 0}}}}
output: {file: {path: $DIR/out.txt, codec: lines}}
