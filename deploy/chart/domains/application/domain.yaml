group: konfidence.cloud
implies: [delivery, history, landscape, policy, promotion]
namespaceFlag: --application-namespace
ownNamespace: true
usesRegistries: true
removalFlag: --suspend-applications
shownLeases: [konfidence-promotion]
flags:
  registry: --registry
requires:
  registry: where your applications are pushed, such as registry.example/shop or "registry.example/{project}"
# Without a route, a check calls a Service of the application.
changes:
  policy: &checks
    switches: [--check-services]
    reaches:
    - to: [{namespaceSelector: {matchLabels: {konfidence.cloud/type: landscape}}}]
  agent: *checks
