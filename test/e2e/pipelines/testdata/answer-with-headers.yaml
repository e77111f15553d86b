about: Answers have a status, headers and content that the message decides.
requests: [{path: /a, body: '{"id":1}'}, {path: /a, body: 'no json'}]
input: {http_server: {address: $LISTEN, path: /a, sync_response: {status: '${! meta("status").or("200") }', headers: {X-Id: '${! meta("id").or("none") }'}}}}
pipeline:
  processors:
    - mapping: |
        meta id = this.id
        root.ok = this.id
    - catch:
        - mapping: |
            meta status = "422"
            root = error().contains("json").string()
output: {sync_response: {}}
