version: 0.1
log: {level: warn, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: /var/lib/registry}}
http: {addr: "10.99.0.1:443", tls: {certificate: tls.crt, key: tls.key}}
auth: {htpasswd: {realm: node, path: htpasswd}}
