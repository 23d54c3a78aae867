{{- /* Flux outlasts this release, and would go on undoing what the teams then deploy by themselves (D288).
`lookup` finds nothing in `helm template`, whose output would run the Job at once. */}}
{{- $release := include "konfidence.release" . | fromJson }}
{{- $namespaces := .Values.namespaces }}
{{- range $release.domains }}{{ $namespaces = .namespaces | default $namespaces }}{{ end }}
{{- range $name, $domain := $release.domains }}
{{- if and .removalFlag (lookup "v1" "ServiceAccount" $.Release.Namespace "") }}
{{- $image := $.Values.image }}
apiVersion: batch/v1
kind: Job
{{ include "konfidence.metadata" (list $ (printf "%.40s-%s-removal" $.Release.Name $name) $.Release.Namespace) }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- include "konfidence.labels" $ | nindent 8 }}
        app.kubernetes.io/component: removal
        {{- with include "konfidence.userLabels" (list $.Values.commonLabels $.Values.podLabels) }}{{ nindent 8 . }}{{ end }}
      # A mesh's proxy would keep the Job from ending.
      annotations: {sidecar.istio.io/inject: "false", linkerd.io/inject: disabled}
    spec:
      serviceAccountName: {{ .account }}
      restartPolicy: Never
      enableServiceLinks: false
      securityContext: {{ include "konfidence.podSecurityContext" $ }}
      {{- range $field, $value := merge (dict "imagePullSecrets" $image.pullSecrets) (pick $.Values "priorityClassName" "nodeSelector" "tolerations") }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
      - name: removal
        image: "{{ $image.repository }}{{ with $image.digest }}@{{ . }}{{ else }}:{{ include "konfidence.text" $image.tag | default $.Chart.AppVersion }}{{ end }}"
        imagePullPolicy: {{ $image.pullPolicy }}
        args:
        - {{ .removalFlag }}
        {{- with $namespaces }}
        - --namespaces={{ join "," . }}
        {{- end }}
        resources: {{ toJson $.Values.resources }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
{{- end }}
{{- end }}
