apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: bakery, name: canary}
spec:
  target: {landscape: eu, stages: [dev]}
  rollout:
    keepPrevious: 1h
    steps:
    - {traffic: 0, approval: true}
    - {traffic: 10, approval: true}
