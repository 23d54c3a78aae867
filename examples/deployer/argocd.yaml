# A template for Argo CD 3.1 or later. The vector is an OCI artifact with a kustomization at its root.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: konfidence-system
  name: argocd
  labels:
    konfidence.cloud/deployer-template: "true"
data:
  objects.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata:
      name: ${id}
      # Without it, the workloads of a retired vector would keep running.
      finalizers:
      - resources-finalizer.argocd.argoproj.io
    spec:
      # One AppProject for each landscape, whose sourceNamespaces and destinations name only that namespace.
      project: ${namespace}
      source:
        repoURL: oci://${repository}
        targetRevision: ${version}
        path: .
        kustomize:
          nameSuffix: -${hash}
          # These labels also extend the selectors.
          commonLabels:
            konfidence.cloud/vector-deployment-name: ${id}
          # These annotations also reach the pods.
          commonAnnotations:
            konfidence.cloud/name-suffix: -${hash}
            konfidence.cloud/vector-config: "{}"
          patches:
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
              metadata: {name: any, annotations: {argocd.argoproj.io/sync-options: Delete=false}}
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
