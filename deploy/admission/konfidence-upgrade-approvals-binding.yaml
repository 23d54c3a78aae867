apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: konfidence-upgrade-approvals
spec:
  policyName: konfidence-upgrade-approvals
  validationActions: ["Deny"]
