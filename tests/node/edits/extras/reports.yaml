apiVersion: v1
kind: Service
metadata:
  name: reports
spec:
  selector: {app: db}
  ports:
  - {name: postgres, port: 5432}
