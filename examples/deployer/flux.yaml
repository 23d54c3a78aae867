# A template for Flux. The vector is an OCI artifact of manifests, as `flux push artifact` writes it.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: konfidence-system
  name: flux
  labels:
    konfidence.cloud/deployer-template: "true"
data:
  objects.yaml: |
    apiVersion: source.toolkit.fluxcd.io/v1
    kind: OCIRepository
    metadata:
      name: ${id}
    spec:
      interval: 1h
      url: oci://${repository}
      ref:
        tag: ${version}
    ---
    apiVersion: kustomize.toolkit.fluxcd.io/v1
    kind: Kustomization
    metadata:
      name: ${id}
    spec:
      interval: 10m
      sourceRef:
        kind: OCIRepository
        name: ${id}
      targetNamespace: ${namespace}
      # Without an account of the landscape, the manifests would be applied with the rights of Flux itself.
      serviceAccountName: deployer
      wait: true
      prune: true
      nameSuffix: -${hash}
      commonMetadata:
        labels:
          konfidence.cloud/vector-deployment-name: ${id}
      # The suffix leaves selectors as they are, so the manifests use this variable in selectors and pod labels.
      postBuild:
        substitute:
          VECTOR_ID: ${id}
