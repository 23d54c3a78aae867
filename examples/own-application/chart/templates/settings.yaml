apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  VERSION: {{ quote .Values.version }}
  CART_URL: {{ quote .Values.cartUrl }}
  PGHOST: db
  PGUSER: shop
  PGDATABASE: postgres
