group: platform.syntasso.io
namespaceFlag: --snapshot-namespace
