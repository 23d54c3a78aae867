# A rollout for the sample application: tests through the preview, and then two shares under the eyes of Prometheus.
apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: shop, name: canary}
spec:
  target: {landscape: lab, stages: [dev]}
  rollout:
    keepPrevious: 1h
    steps:
    - {traffic: 0, checks: [smoke, reachable]}
    - {traffic: 10, duration: 2m, checks: [errors]}
    - {traffic: 50, duration: 2m, checks: [errors, latency], approval: true}
    checks:
    - {name: smoke, job: {template: smoke-test}}
    - {name: reachable, http: {server: gateway, path: /web}}
    - {name: errors, prometheus: {server: main, preset: TraefikErrorRate, max: 0.01, interval: 15s}}
    - {name: latency, prometheus: {server: main, preset: TraefikLatencyP99, max: 0.5, interval: 15s}}
