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
{{- $definition := merge ($.Files.Get $path | fromYaml) (dict "metadata" (dict "annotations" $keep)) }}
{{- with include "konfidence.userLabels" (list $.Values.commonLabels) | fromYaml }}
{{- $definition = merge $definition (dict "metadata" (dict "labels" .)) }}
{{- end }}
{{ toYaml $definition }}
{{- else }}
{{- fail (printf "no definitions of %s: the chart's folder definitions has to be a copy of deploy/crds" $group) }}
{{- end }}
{{- end }}
{{- end }}
