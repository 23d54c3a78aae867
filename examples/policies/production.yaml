apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: bakery, name: production}
spec:
  target: {landscape: eu, stages: [prod]}
  gates:
  - name: hours
    window: {kind: allow, schedule: "0 9 * * MON-THU", duration: 7h, timeZone: Europe/Berlin}
  - name: two-bakers
    approvals: {required: 2, excludeRequester: true}
