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
    ---
    apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata:
      name: ${id}
    spec:
      interval: 10m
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
        image: ${component.web.repository}@${component.web.digest}
