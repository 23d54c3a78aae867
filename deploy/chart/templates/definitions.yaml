{{- /* Templates, because Helm never updates what lies in crds/. Kept, because their deletion deletes every object. */}}
{{- $release := include "konfidence.release" . | fromJson }}
{{- $install := toString .Values.crds.install }}
{{- if or (eq $install "true") (and (eq $install "auto") (not .Values.namespaces)) }}
{{- $groups := list }}
{{- range $release.domains }}{{ $groups = append $groups .group }}{{ end }}
{{- range $group := uniq $groups }}
{{- range $path, $_ := $.Files.Glob (printf "definitions/*.%s.yaml" $group) }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Delete=false,Prune=false" }}
---
{{ merge ($.Files.Get $path | fromYaml) (dict "metadata" (dict "annotations" $keep)) | toYaml }}
{{- else }}
{{- fail (printf "no definitions of %s: the chart's folder definitions has to be a link to deploy/crds, or a copy of it" $group) }}
{{- end }}
{{- end }}
{{- end }}
