apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: {{ .Release.Name }}
        app.kubernetes.io/version: {{ .Chart.Version | replace "+" "_" | quote }}
    spec:
      containers:
      - name: till
        image: {{ required "the value image is missing" .Values.image | quote }}
        env:
        - name: GREETING
          value: {{ quote .Values.greeting }}
