group: konfidence.cloud
implies: [delivery, history, landscape, policy, promotion]
impliesWith:
  registry: [assembly]
namespaceFlag: --git-namespace
ownNamespace: true
# Also without a registry, because this opens DNS and the ports of the git host.
usesRegistries: true
usesScratch: true
flags:
  registry: --registry
changes:
  policy:
    switches: [--check-services]
options:
  autoJoin:
    switches: [--git-auto-join]
    moreRules:
    - {apiGroups: [konfidence.cloud], resources: [deploymenttargets, stages, vectorpromotionconfigs], verbs: [create]}
