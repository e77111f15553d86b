about: An empty request, and one with parameters and a header, become messages.
requests: [{path: '/orders?id=7', body: 'x', headers: {X-Shop: north}}, {path: /orders, body: ''}]
input: {http_server: {address: $LISTEN, path: /orders}}
pipeline: {processors: [{mapping: 'root = {"id": @id.or("none"), "shop": @"X-Shop".or("none"), "verb": @http_server_verb, "size": content().length()}'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
