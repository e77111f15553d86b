about: Headers of a request are metadata of the message.
requests: [{path: /in, body: x, headers: {X-Tenant: ada}}]
input: {http_server: {address: $LISTEN, path: /in}}
output: {file: {path: '$DIR/${! meta("X-Tenant") }.txt', codec: lines}}
