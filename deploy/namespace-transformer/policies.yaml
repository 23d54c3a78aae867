# Copies the namespace of the controllers' service account into the expressions of the admission policies.
apiVersion: builtin
kind: ReplacementTransformer
metadata:
  name: konfidence-namespace
replacements:
- source: {kind: ServiceAccount, name: konfidence-controllers, fieldPath: metadata.namespace}
  targets:
  # The first user that each policy names is system:serviceaccount:NAMESPACE:konfidence-controllers.
  - select: {kind: ValidatingAdmissionPolicy, labelSelector: app.kubernetes.io/name=konfidence}
    fieldPaths: [spec.matchConditions.0.expression]
    options: {delimiter: ":", index: 2}
  - select: {kind: ValidatingAdmissionPolicy, name: konfidence-namespaces}
    fieldPaths: ["spec.variables.[name=ownNamespace].expression"]
    options: {delimiter: "'", index: 1}
