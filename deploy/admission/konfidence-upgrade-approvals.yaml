# Makes an approval of a rollout group a proof (U89): it names the user who added it, and that user may `update` the
# subresource `upgraderuns/approve`, which exists for RBAC only. For Kubernetes 1.30 and newer.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: konfidence-upgrade-approvals
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: ["platform.syntasso.io"]
      apiVersions: ["*"]
      resources: ["upgraderuns"]
      operations: ["CREATE", "UPDATE"]
  variables:
  - name: before
    expression: "oldObject == null ? [] : oldObject.spec.?approvals.orValue([])"
  - name: added
    expression: object.spec.?approvals.orValue([]).filter(item, !(item in variables.before))
  validations:
  - expression: variables.added.all(item, item.approver == request.userInfo.username)
    reason: Forbidden
    messageExpression: "'the approver of an added approval must be your own user name, ' + request.userInfo.username"
  - expression: >-
      size(variables.added) == 0 || authorizer.group('platform.syntasso.io').resource('upgraderuns')
      .subresource('approve').name(object.metadata.name).check('update').allowed()
    reason: Forbidden
    message: adding an approval takes the permission to update upgraderuns/approve
