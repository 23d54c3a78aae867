image: {tag: adopted}
domains:
  assembly: {enabled: true}
  delivery: {enabled: true}
  upgrade: {enabled: true}
projects:
  bakery:
    namespaces: [bakery, bakery-lab, bakery-eu, mill]
    roles:
      viewer: [{kind: User, name: viewer}]
      editor: [{kind: User, name: editor}]
      approver: [{kind: User, name: approver}, {kind: Group, name: approvers}]
      admin: [{kind: User, name: owner}]
