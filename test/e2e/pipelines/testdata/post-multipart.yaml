about: A form with two parts is a message with two parts.
requests:
  - path: /form
    headers: {Content-Type: multipart/form-data; boundary=xx}
    body: "--xx\r\nContent-Disposition: form-data; name=a\r\n\r\nalpha\r\n--xx\r\nContent-Disposition: form-data; name=b\r\n\r\nbeta\r\n--xx--\r\n"
input: {http_server: {address: $LISTEN, path: /form}}
pipeline: {processors: [{mapping: 'root = "%v: %v".format(batch_index(), content())'}]}
output: {file: {path: $DIR/out.txt, codec: lines}}
