apiVersion: v1
kind: ConfigMap
metadata:
  name: programs
data:
  web: |
    #!/bin/sh
    cart=$(timeout 5 wget -q -O - "$CART_URL") || printf 'Status: 502 Bad Gateway\r\n'
    printf 'Content-Type: text/plain\r\n\r\nweb %s, %s\n' "$VERSION" "$cart"
  cart: |
    #!/bin/sh
    nc -w 5 db 5432 -e true || printf 'Status: 503 Service Unavailable\r\n'
    printf 'Content-Type: text/plain\r\n\r\ncart %s\n' "$VERSION"
