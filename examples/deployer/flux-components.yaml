# A template for Flux and an assembled vector with the components `chart` and `web`. It runs exactly that chart and that
# image. The controllers read the vector, so they need --registry.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: konfidence-system
  name: flux-components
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
      url: oci://${component.chart.repository}
      ref:
        digest: ${component.chart.digest}
      layerSelector:
        mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
        operation: copy
      # Flux logs in with the imagePullSecrets of this account.
      serviceAccountName: deployer
      # For a private authority: a Secret of the landscape with the key ca.crt.
      # certSecretRef: {name: registry-ca}
    ---
    apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata:
      name: ${id}
    spec:
      interval: 10m
      # Flux has four workers, and each waits with one vector for this long. Raise it for a chart with slower hooks.
      timeout: 1m
      # By default Flux never repeats a failed installation. These fields need Flux 2.7.
      install:
        strategy: {name: RetryOnFailure, retryInterval: 15s}
      upgrade:
        strategy: {name: RetryOnFailure, retryInterval: 15s}
      chartRef:
        kind: OCIRepository
        name: ${id}
      # The chart puts the name of the release into its names and selectors, which keeps two vectors apart.
      releaseName: v-${hash}
      serviceAccountName: deployer
      commonMetadata:
        labels:
          konfidence.cloud/vector-deployment-name: ${id}
      values:
        # The values of a chart from `helm create`. With a digest, the tag before it has no effect.
        image:
          repository: ${component.web.repository}
          tag: pinned@${component.web.digest}
      postRenderers:
      - kustomize:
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
              metadata: {name: any, annotations: {helm.sh/resource-policy: keep}}
