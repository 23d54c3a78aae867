# Twelve ovens. On a real platform Kratix creates these bindings, one for each resource request.
#
# The annotations script the simulated Kratix. Without any, an upgrade takes 3 s and is healthy 2 s later.
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: test-kitchen
  name: bread
  labels: {site: kitchen}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: test-kitchen, name: bread}, version: v1.4.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: test-kitchen
  name: pastry
  labels: {site: kitchen}
  annotations:
    simulated.konfidence.cloud/health: "4s healthy"
spec: {promiseRef: {name: oven}, resourceRef: {namespace: test-kitchen, name: pastry}, version: v1.4.0}
---
# It follows each new revision, so no run touches it.
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: test-kitchen
  name: prototype
  labels: {site: kitchen}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: test-kitchen, name: prototype}, version: latest}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-north
  name: harbour
  labels: {site: shop}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-north, name: harbour}, version: v1.4.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-north
  name: market
  labels: {site: shop}
  annotations:
    simulated.konfidence.cloud/attempts: "5s succeeds"
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-north, name: market}, version: v1.3.0}
---
# It fails in the first run and succeeds in the next.
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-north
  name: station
  labels: {site: shop}
  annotations:
    simulated.konfidence.cloud/attempts: "2s fails: the thermostat does not respond; 3s succeeds"
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-north, name: station}, version: v1.4.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-south
  name: campus
  labels: {site: shop}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-south, name: campus}, version: v1.4.0}
---
# It is too old for the plan.
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-south
  name: museum
  labels: {site: shop}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-south, name: museum}, version: v0.9.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-south
  name: park
  labels: {site: shop}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-south, name: park}, version: v1.3.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: shops-south
  name: theatre
  labels: {site: shop}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: shops-south, name: theatre}, version: v1.4.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: factory
  name: line-1
  labels: {site: factory}
spec: {promiseRef: {name: oven}, resourceRef: {namespace: factory, name: line-1}, version: v1.4.0}
---
# Its upgrade takes a day: a case for `konfidence upgrade skip`.
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata:
  namespace: factory
  name: line-2
  labels: {site: factory}
  annotations:
    simulated.konfidence.cloud/attempts: "24h succeeds"
spec: {promiseRef: {name: oven}, resourceRef: {namespace: factory, name: line-2}, version: v1.4.0}
