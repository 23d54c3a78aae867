{{- $release := include "konfidence.release" . | fromJson }}
{{- $tables := list (set (.Files.Get "process/monitoring.yaml" | fromYaml) "name" "process") }}
{{- range $name, $domain := $release.domains }}{{ $tables = append $tables (set $domain "name" $name) }}{{ end }}
{{- if (.Values.api).enabled }}{{ $tables = append $tables (.Files.Get "process/api-monitoring.yaml" | fromYaml) }}{{ end }}
{{- $scope := printf "namespace=%q" .Release.Namespace }}
{{- $metadata := include "konfidence.metadata" (list $ .Release.Name .Release.Namespace) | fromYaml }}
{{- $labels := include "konfidence.texts" (list $metadata.metadata.labels .Values.monitoring.labels) }}
{{- $metadata = printf "metadata:\n  name: %q\n  namespace: %q\n  labels:%s" .Release.Name .Release.Namespace (nindent 4 $labels) }}

{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ $metadata }}
spec:
  selector:
    matchLabels:
      {{- include "konfidence.labels" . | nindent 6 }}
  podMetricsEndpoints:
  - {port: http, path: /metrics}
{{- end }}

{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ $metadata }}
spec:
  groups:
  {{- range $tables }}
  {{- if .alerts }}
  - name: konfidence-{{ .name }}
    rules:
    {{- range $name, $alert := .alerts }}
    - alert: {{ $name }}
      expr: {{ replace "$scope" $scope .query | toRawJson }}
      for: {{ .for }}
      labels: {severity: {{ .severity }}, namespace: {{ quote $.Release.Namespace }}}
      annotations:
        summary: {{ quote .summary }}
        description: {{ quote .remedy }}
    {{- end }}
  {{- end }}
  {{- end }}
{{- end }}

{{- if .Values.monitoring.dashboard }}
{{- $panels := list }}
{{- range $tables }}
  {{- range .panels }}
    {{- $n := len $panels }}
    {{- $panels = append $panels (dict
      "id" (add1 $n) "type" "timeseries" "title" .title
      "gridPos" (dict "w" 8 "h" 8 "x" (mod $n 3 | mul 8) "y" (div $n 3 | mul 8))
      "datasource" (dict "type" "prometheus" "uid" "${datasource}")
      "fieldConfig" (dict "defaults" (dict "unit" (.unit | default "short") "min" 0))
      "targets" (list (dict "refId" "A" "expr" (replace "$scope" $scope .query) "legendFormat" .legend))
      | toRawJson) }}
  {{- end }}
{{- end }}
{{- $id := printf "%s/%s" .Release.Namespace .Release.Name }}
---
apiVersion: v1
kind: ConfigMap
{{ $metadata }}
    grafana_dashboard: "1"
data:
  {{ replace "/" "." $id }}.json: |
    {
      "uid": "konfidence-{{ sha256sum $id | trunc 12 }}",
      "title": "Konfidence ({{ $id }})",
      "schemaVersion": 39,
      "time": {"from": "now-6h", "to": "now"},
      "templating": {"list": [{"name": "datasource", "type": "datasource", "query": "prometheus"}]},
      "panels": [
        {{- join ",\n" $panels | nindent 8 }}
      ]
    }
{{- end }}
