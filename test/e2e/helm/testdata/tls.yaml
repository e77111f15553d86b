secrets: {files: [orders-tls]}
properties:
  management.tls.cert: /etc/understudy-secrets/orders-tls/tls.crt
  management.tls.key: /etc/understudy-secrets/orders-tls/tls.key
  management.token.file: /etc/understudy-key/operators.key
