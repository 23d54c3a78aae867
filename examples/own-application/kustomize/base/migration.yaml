apiVersion: batch/v1
kind: Job
metadata:
  name: db-migrate
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: migrate
        image: docker.io/library/postgres:17
        command: [sh, -ec]
        args:
        - |
          until psql -c '' 2>/dev/null; do sleep 1; done
          psql --single-transaction -v ON_ERROR_STOP=1 <<END
          create table if not exists orders (item text, shipped boolean default false);
          create table if not exists migrations (version text);
          insert into migrations values ('$VERSION');
          END
        envFrom:
        - configMapRef: {name: settings}
        env:
        - name: PGPASSWORD
          valueFrom: {secretKeyRef: {name: db, key: password}}
