image: {tag: adopted}
domains:
  assembly: {enabled: true}
  delivery: {enabled: true}
  history: {enabled: true}
  notification: {enabled: true}
  policy: {enabled: true}
  upgrade: {enabled: true}
projects:
  bakery:
    namespaces: [bakery, bakery-lab, bakery-eu, mill]
    roles:
      viewer: [{kind: User, name: viewer}]
      editor: [{kind: User, name: editor}]
      approver: [{kind: User, name: approver}, {kind: Group, name: approvers}]
      gatekeeper: [{kind: User, name: keeper}]
      admin: [{kind: User, name: owner}]
