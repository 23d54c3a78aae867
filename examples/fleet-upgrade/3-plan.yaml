# The test kitchen proves the version, the shops follow two at a time, and the factory waits for an approval.
apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradePlan
metadata:
  name: ovens
spec:
  promiseRef:
    name: oven
  upgradePath:
    from: ['/v1\..*/']
    to: v2.0.0
  rolloutGroups:
  - name: kitchen
    selectors:
      matchLabels: {site: kitchen}
    successCriteria: healthCheck
    healthTimeout: 30m
    waitAfter: 5s
  - name: shops
    selectors:
      matchLabels: {site: shop}
    maxConcurrent: 2
    maxFailures: 1
  - name: factory
    selectors:
      matchAll: true
    maxConcurrent: 1
    approval: Before
