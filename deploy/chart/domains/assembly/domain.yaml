group: konfidence.cloud
namespaced: true
usesRegistries: true
flags:
  assembleByDefault: --assemble-by-default
