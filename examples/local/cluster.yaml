# The cluster that the controllers run in. They keep such a Cluster in the pipeline namespace only; an admin adds it to
# every other namespace that may deploy there.
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Cluster
metadata:
  name: in-cluster
  labels:
    delivery.kokumi.dev/in-cluster: "true"
spec:
  connection: InCluster
