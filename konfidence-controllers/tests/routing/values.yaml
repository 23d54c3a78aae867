domains:
  assembly: {enabled: true, hook: {tokenSecret: hook}}
  delivery: {enabled: true}
  deployer: {enabled: true}
  pipeline: {enabled: true}
  upgrade: {enabled: true}
# The drain has to outlast the lag of Traefik.
extraArgs: [--drain-period=15s]
api: {enabled: true, behindProxy: true, publicUrl: "http://127.0.0.1:8443"}
