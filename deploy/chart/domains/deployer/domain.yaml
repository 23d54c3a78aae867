group: konfidence.cloud
needs: [delivery]
namespaceFlag: --template-namespace
ownNamespace: true
usesRegistries: true
