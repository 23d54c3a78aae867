version: "1"
replicas: 1
cartUrl: http://cart
images:
  busybox: docker.io/library/busybox:1.37
  postgres: docker.io/library/postgres:17
