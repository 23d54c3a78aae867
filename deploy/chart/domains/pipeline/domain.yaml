group: delivery.kokumi.dev
namespaced: true
usesRegistries: true
# Helm gets each chart as a file.
usesScratch: true
namespaceFlag: --pipeline-namespace
flags:
  argocdNamespace: --argocd-namespace
namespaceValues:
  kokumi: namespace
  argocd: argocdNamespace
# The Kitchen and the default Registry are read like any other object of the release.
needsNamespaceListed: true
