about: A client posts a text and gets it back in capitals.
requests:
  - {path: /upper, body: hello}
  - {path: /upper, body: again}
input: {http_server: {address: $LISTEN, path: /upper}}
pipeline: {processors: [{mapping: root = content().uppercase()}]}
output: {sync_response: {}}
