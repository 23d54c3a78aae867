{{- $stored := lookup "v1" "Secret" .Release.Namespace "db" }}
apiVersion: v1
kind: Secret
metadata:
  name: db
data:
  password: {{ dig "data" "password" (randAlphaNum 24 | b64enc) $stored }}
