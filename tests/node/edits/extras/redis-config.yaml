apiVersion: v1
kind: ConfigMap
metadata:
  name: redis
  labels:
    helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
data:
  SAVE: never
