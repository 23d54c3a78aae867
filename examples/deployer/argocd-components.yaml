# A template for Argo CD 3.1 or later and an assembled vector with the components `chart` and `web`. It runs exactly that
# chart and that image. The controllers read the vector, so they need --registry. Argo CD cannot patch a chart, so let the
# AppProject refuse PersistentVolumeClaims, which would be deleted with their vector.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: konfidence-system
  name: argocd-components
  labels:
    konfidence.cloud/deployer-template: "true"
data:
  objects.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata:
      name: ${id}
      finalizers:
      - resources-finalizer.argocd.argoproj.io
    spec:
      project: ${namespace}
      source:
        repoURL: oci://${component.chart.repository}
        targetRevision: ${component.chart.digest}
        path: .
        helm:
          # The chart puts the name of the release into its names and selectors, which keeps two vectors apart.
          releaseName: v-${hash}
          valuesObject:
            # The values of a chart from `helm create`. With a digest, the tag before it has no effect.
            image:
              repository: ${component.web.repository}
              tag: pinned@${component.web.digest}
            podLabels:
              konfidence.cloud/vector-deployment-name: ${id}
            podAnnotations:
              konfidence.cloud/vector-config: ${vector.config}
            # Argo CD adds no labels to a chart, so the chart has to put these on its Services.
            commonLabels:
              konfidence.cloud/vector-deployment-name: ${id}
      destination:
        server: https://kubernetes.default.svc
        namespace: ${namespace}
      syncPolicy:
        automated:
          selfHeal: true
        # A failed sync is repeated for ten minutes, so that a corrected quota or right takes effect. Argo CD deletes no
        # Application while it retries, so keep a limit.
        retry:
          limit: 20
          backoff: {duration: 5s, factor: 2, maxDuration: 30s}
