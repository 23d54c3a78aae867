# The template of the check `smoke`. Its Job runs in the namespace of the Stage. Put in your image and your Gateway's URL.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: konfidence-system
  name: smoke-test
  labels: {konfidence.cloud/check-template: "true"}
data:
  job.yaml: |
    apiVersion: batch/v1
    kind: Job
    spec:
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          containers:
          - name: test
            image: busybox
            command:
            - sh
            - -c
            # A Gateway may report the preview before it applies it, and then the old vector answers. So this waits for an
            # answer of the new vector, and tests that one. An error fails at once.
            - |
              set -e
              for _ in $(seq 30); do
                answer=$(wget -q -O - --header "x-konfidence-stage: $KONFIDENCE_STAGE" --header "$KONFIDENCE_PREVIEW_HEADER" http://gateway.example/web)
                echo "$answer" | grep -q "web: .* of $KONFIDENCE_VECTOR_ID" && break
                sleep 1
              done
              echo "$answer"
              echo "$answer" | grep -q "cart: .* of $KONFIDENCE_VECTOR_ID"
            securityContext:
              allowPrivilegeEscalation: false
              capabilities: {drop: [ALL]}
          securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
