# List this folder under `transformers` of an overlay that sets `namespace`: see docs/install.md.
# A base or a component cannot do this, because kustomize evaluates both before it sets the overlay's namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [policies.yaml]
