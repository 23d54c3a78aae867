# What a platform has before any upgrade: namespaces, and four versions of the Promise "oven".
#
#   konfidence dev --simulate-kratix --apply examples/fleet-upgrade
#
# docs/upgrade/guide.md continues from there.
apiVersion: v1
kind: Namespace
metadata: {name: kratix-platform-system}
---
apiVersion: v1
kind: Namespace
metadata: {name: test-kitchen}
---
apiVersion: v1
kind: Namespace
metadata: {name: shops-north}
---
apiVersion: v1
kind: Namespace
metadata: {name: shops-south}
---
apiVersion: v1
kind: Namespace
metadata: {name: factory}
---
apiVersion: platform.kratix.io/v1alpha1
kind: PromiseRevision
metadata: {name: oven-v0.9.0}
spec: {promiseRef: {name: oven}, version: v0.9.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: PromiseRevision
metadata: {name: oven-v1.3.0}
spec: {promiseRef: {name: oven}, version: v1.3.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: PromiseRevision
metadata: {name: oven-v1.4.0}
spec: {promiseRef: {name: oven}, version: v1.4.0}
---
apiVersion: platform.kratix.io/v1alpha1
kind: PromiseRevision
metadata: {name: oven-v2.0.0}
spec: {promiseRef: {name: oven}, version: v2.0.0}
