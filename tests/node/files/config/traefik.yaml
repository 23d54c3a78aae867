# Traefik merges all Gateways on one port, so it has an entry point for each landscape of the tests.
apiVersion: v1
kind: Namespace
metadata: {name: traefik}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: traefik}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: traefik, name: default}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: traefik, name: traefik}
spec:
  selector:
    matchLabels: {app: traefik}
  template:
    metadata:
      labels: {app: traefik}
    spec:
      # The Gateways are then at http://node:PORT.
      hostNetwork: true
      containers:
      - name: traefik
        image: registry.test/traefik:local
        args:
        - --global.checknewversion=false
        - --global.sendanonymoususage=false
        - --providers.kubernetesgateway=true
        - --entrypoints.a.address=:8000
        - --entrypoints.b.address=:8001
        - --entrypoints.c.address=:8002
        - --entrypoints.d.address=:8003
        - --entrypoints.e.address=:8004
        - --entrypoints.f.address=:8005
        - --entrypoints.g.address=:8006
        - --entrypoints.h.address=:8007
        - --entrypoints.i.address=:8008
        - --entrypoints.j.address=:8009
        - --entrypoints.k.address=:8010
        - --entrypoints.l.address=:8011
        - --entrypoints.m.address=:8012
        - --entrypoints.tls.address=:8443
        - --entrypoints.metrics.address=:8082
        - --metrics.prometheus.entrypoint=metrics
