group: konfidence.cloud
implies: [assembly, delivery, history, landscape, policy, promotion]
namespaceFlag: --git-namespace
ownNamespace: true
usesRegistries: true
usesScratch: true
flags:
  registry: --registry
requires:
  registry: where your vectors are stored, such as registry.example/shop or "registry.example/{project}"
changes:
  policy:
    switches: [--check-services]
