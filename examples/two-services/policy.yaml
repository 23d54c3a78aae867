# A rollout for the sample application: tests through the preview, and then two shares under the eyes of Prometheus.
# The errors are watched for ten more minutes, and take the stage back if they rise.
apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: shop, name: canary}
spec:
  target: {landscape: lab, stages: [dev]}
  rollout:
    keepPrevious: 1h
    steps:
    - {traffic: 0, checks: [smoke, reachable]}
    - {traffic: 10, duration: 2m}
    - {traffic: 50, duration: 2m, checks: [latency], approval: true}
    watch: {checks: [errors, refusals], duration: 10m}
    checks:
    - {name: smoke, job: {template: smoke-test}}
    - {name: reachable, http: {server: gateway, path: /web}}
    - {name: errors, prometheus: {server: main, preset: TraefikErrorRate, max: 0.01, interval: 15s}}
    - {name: refusals, prometheus: {server: main, preset: TraefikClientErrorRise, max: 0.05, interval: 15s}}
    - {name: latency, prometheus: {server: main, preset: TraefikLatencyP99, max: 0.5, interval: 15s}}
