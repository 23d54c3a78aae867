# What the cluster's admin owns: two Gateways, here served by one Traefik. Each has a port of its own, because Traefik
# merges all Gateways on one port.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: traefik
spec:
  controllerName: traefik.io/gateway-controller
---
# The inner Gateway. Konfidence attaches the route of each stage to it.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  namespace: bakery-eu
  name: konfidence-router
spec:
  gatewayClassName: traefik
  listeners:
  - {name: http, protocol: HTTP, port: 8001}
---
# The edge reaches the inner Gateway through this Service. In a cluster it would select the Gateway's pods.
apiVersion: v1
kind: Service
metadata:
  namespace: bakery-eu
  name: konfidence-router
spec:
  ports:
  - {name: http, port: 80}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  namespace: bakery-eu
  name: konfidence-router
  labels:
    kubernetes.io/service-name: konfidence-router
addressType: IPv4
endpoints:
- addresses: [127.0.0.1]
  conditions: {ready: true}
ports:
- {name: http, port: 8001}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata:
  namespace: bakery-eu
  name: edge
spec:
  from:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: edge}
  to:
  - {group: "", kind: Service, name: konfidence-router}
---
apiVersion: v1
kind: Namespace
metadata:
  name: edge
---
# The edge has one route for each stage, which turns the host name into the stage's header. It uses `set`: with `add`, a
# client could choose its stage.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  namespace: edge
  name: edge
spec:
  gatewayClassName: traefik
  listeners:
  - {name: http, protocol: HTTP, port: 8000}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  namespace: edge
  name: dev
spec:
  parentRefs:
  - name: edge
  hostnames: [dev.localhost]
  rules:
  - filters:
    - type: RequestHeaderModifier
      requestHeaderModifier:
        set:
        - {name: x-konfidence-stage, value: dev}
    backendRefs:
    - {namespace: bakery-eu, name: konfidence-router, port: 80}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  namespace: edge
  name: prod
spec:
  parentRefs:
  - name: edge
  hostnames: [prod.localhost]
  rules:
  - filters:
    - type: RequestHeaderModifier
      requestHeaderModifier:
        set:
        - {name: x-konfidence-stage, value: prod}
    backendRefs:
    - {namespace: bakery-eu, name: konfidence-router, port: 80}
