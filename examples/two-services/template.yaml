# A template for Flux and an assembled vector with the components `manifests`, `web` and `cart`. For your own application,
# change the list `images`. docs/routing/guide.md creates the account and the Secret that it names.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: konfidence-system
  name: two-services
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
      url: oci://${component.manifests.repository}
      ref:
        digest: ${component.manifests.digest}
      # Flux logs in with the imagePullSecrets of this account.
      serviceAccountName: deployer
      certSecretRef: {name: registry-ca}
    ---
    apiVersion: kustomize.toolkit.fluxcd.io/v1
    kind: Kustomization
    metadata:
      name: ${id}
    spec:
      interval: 10m
      # Flux has four workers, and each waits with one vector for this long. Pods that need longer are found by a later attempt.
      timeout: 30s
      retryInterval: 15s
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
      # `name` is the image as the manifests have it.
      images:
      - {name: web, newName: "${component.web.repository}", digest: "${component.web.digest}"}
      - {name: cart, newName: "${component.cart.repository}", digest: "${component.cart.digest}"}
      patches:
      # Two vectors run side by side, so pods get the vector id as a label, and selectors require it.
      - target: {kind: Deployment|StatefulSet|DaemonSet|Job}
        patch: |
          kind: Any
          metadata: {name: any}
          spec:
            template:
              metadata:
                labels: {konfidence.cloud/vector-deployment-name: "${id}"}
                annotations:
                  konfidence.cloud/name-suffix: "-${hash}"
                  konfidence.cloud/vector-config: ${vector.config.quoted}
      - target: {kind: Deployment|StatefulSet|DaemonSet|PodDisruptionBudget}
        patch: |
          kind: Any
          metadata: {name: any}
          spec: {selector: {matchLabels: {konfidence.cloud/vector-deployment-name: "${id}"}}}
      - target: {kind: Service}
        patch: |
          kind: Any
          metadata: {name: any}
          spec: {selector: {konfidence.cloud/vector-deployment-name: "${id}"}}
      # A Job that deletes itself would be run again, and its failure would go unseen.
      - target: {kind: Job}
        patch: |
          kind: Any
          metadata: {name: any}
          spec: {ttlSecondsAfterFinished: null}
      # A claim outlasts its vector.
      - target: {kind: PersistentVolumeClaim}
        patch: |
          kind: Any
          metadata: {name: any, annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}}
