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
            # The answer has to name the new vector, or the test would pass on the old one.
            - >-
              wget -q -O - --header "x-konfidence-stage: $KONFIDENCE_STAGE" --header "$KONFIDENCE_PREVIEW_HEADER"
              http://gateway.example/web | grep "cart: .* of $KONFIDENCE_VECTOR_ID"
            securityContext:
              allowPrivilegeEscalation: false
              capabilities: {drop: [ALL]}
          securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
