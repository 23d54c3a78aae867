{{- $release := include "konfidence.release" . | fromJson }}
{{- $image := .Values.image }}
{{- range $name, $process := $release.processes }}
{{- $labels := printf "%s\napp.kubernetes.io/component: %s" (include "konfidence.labels" $) .component }}
{{- $network := include "konfidence.network" (list $ $release $name) | fromJson }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "konfidence.metadata" (list $ $name $.Release.Namespace) }}
spec:
  replicas: {{ $.Values.replicas }}
  selector:
    matchLabels:
      {{- $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
        {{- with include "konfidence.userLabels" (list $network.labels $.Values.commonLabels $.Values.podLabels) }}{{ nindent 8 . }}{{ end }}
      {{- with include "konfidence.texts" (list $network.annotations $.Values.podAnnotations) }}
      annotations:{{ nindent 8 . }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      securityContext: {{ include "konfidence.podSecurityContext" $ }}
      {{- range $field, $value := merge (dict "imagePullSecrets" $image.pullSecrets "initContainers" $network.containers "volumes" (concat $network.volumes ($.Values.extraVolumes | default list))) (pick $.Values "priorityClassName" "nodeSelector" "tolerations" "affinity") }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            {{- $labels | nindent 12 }}
      containers:
      - name: controllers
        image: "{{ $image.repository }}{{ with $image.digest }}@{{ . }}{{ else }}:{{ include "konfidence.text" $image.tag | default $.Chart.AppVersion }}{{ end }}"
        imagePullPolicy: {{ $image.pullPolicy }}
        args:
        - --leader-elect=true
        {{- with $.Values.namespaces }}
        - --namespaces={{ join "," . }}
        {{- end }}
        {{- range concat .arguments $network.arguments $.Values.extraArgs }}
        - {{ toYaml . }}
        {{- end }}
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}
        - name: RUST_LOG
          value: {{ quote $.Values.logLevel }}
        {{- range $.Values.extraEnv }}
        {{- /* Server-side apply refuses a name that occurs twice. */}}
        {{- if has .name (list "POD_NAME" "POD_NAMESPACE" "RUST_LOG") }}
          {{- fail (printf "extraEnv: the chart sets %s itself: remove it; logLevel sets RUST_LOG" .name) }}
        {{- end }}
        - {{ hasKey . "value" | ternary (set (deepCopy .) "value" (include "konfidence.text" .value)) . | toJson }}
        {{- end }}
        {{- with $.Values.extraEnvFrom }}
        envFrom: {{ toJson . }}
        {{- end }}
        {{- with concat $network.mounts ($.Values.extraVolumeMounts | default list) }}
        volumeMounts: {{ toJson . }}
        {{- end }}
        ports:
        - {name: http, containerPort: 8080}
        {{- if $network.hook }}
        - {name: hook, containerPort: 8081}
        {{- end }}
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 5
        resources: {{ toJson $.Values.resources }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
{{- if $.Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "konfidence.metadata" (list $ $name $.Release.Namespace) }}
spec:
  maxUnavailable: 1
  {{- /* A missing definition makes all replicas unready, which must not block the drain of a node. */}}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $labels | nindent 6 }}
{{- end }}
{{- end }}

{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "konfidence.metadata" (list $ .Release.Name .Release.Namespace) }}
spec:
  podSelector:
    matchLabels:
      {{- include "konfidence.labels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - {protocol: TCP, port: 8080}
    {{- with .Values.networkPolicy.metricsFrom }}
    from: {{ toJson . }}
    {{- end }}
  egress:
  - ports:
    {{- range .Values.networkPolicy.apiServerPorts }}
    - {protocol: TCP, port: {{ . }}}
    {{- end }}
    {{- with .Values.networkPolicy.apiServerPeers }}
    to: {{ toJson . }}
    {{- end }}
{{- end }}
