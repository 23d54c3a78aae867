apiVersion: batch/v1
kind: Job
metadata:
  name: migrate-{{ .Values.version }}
spec:
  backoffLimit: 0
  template:
    spec:
      imagePullSecrets: [{name: registry-login}]
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
      - name: migrate
        image: registry.test/edits/web:1
        command: [sh, -c]
        args:
        - |
          note() { until sql "insert into notes values ('$1-{{ .Values.version }}')" | grep -q INSERT; do sleep 1; done; }
          note begin
          sleep 0
          note end
