domains:
  assembly: {enabled: true}
  pipeline: {enabled: true}
  policy: {enabled: true}
  upgrade: {enabled: true}
api:
  enabled: true
  behindProxy: true
  oidc: {clientId: konfidence, clientSecret: oidc, scopes: [email, groups], usernameClaim: email, groupsClaim: groups, groupsPrefix: "id:"}
# Each role has a project of its own, in which its actions are tried. `mill` is that of users who sign in, and of the incident.
projects:
  viewer:
    namespaces: [viewer, viewer-lab]
    roles: {viewer: [{kind: ServiceAccount, namespace: default, name: viewer}]}
  editor:
    namespaces: [editor, editor-lab]
    roles: {editor: [{kind: ServiceAccount, namespace: default, name: editor}]}
  approver:
    namespaces: [approver, approver-lab]
    roles: {approver: [{kind: ServiceAccount, namespace: default, name: approver}]}
  admin:
    namespaces: [admin, admin-lab]
    roles: {admin: [{kind: ServiceAccount, namespace: default, name: admin}]}
  mill:
    namespaces: [mill, mill-lab]
    roles:
      approver: [{kind: Group, name: "id:head-bakers"}, {kind: ServiceAccount, namespace: default, name: baker}]
      gatekeeper: [{kind: ServiceAccount, namespace: default, name: gatekeeper}]
