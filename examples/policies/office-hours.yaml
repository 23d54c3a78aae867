apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: shop, name: production}
spec:
  target: {landscape: prod, stages: [prod]}
  gates:
  - name: hours
    window: {kind: allow, schedule: "0 9 * * MON-THU", duration: 7h, timeZone: Europe/Berlin}
  - name: two-people
    approvals: {required: 2, excludeRequester: true}
