# The bakery's till: the chart in the folder `chart`, pushed to the registry of `konfidence dev --with-registry`.
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Product
metadata:
  name: till
spec:
  source:
    url: oci://127.0.0.1:5050/charts/till
    version: 1.0.0
  render:
    helm:
      values:
        # Replace it with an image that your cluster can pull. The simulated Argo CD starts none.
        image: 127.0.0.1:5050/bakery/till:1.0.0
  # The only values that an Order may set.
  overrides:
    values:
      policy: Listed
      paths: [replicas, greeting]
