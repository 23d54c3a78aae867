{{- /* Templates, because Helm never updates what lies in crds/. Kept, because their deletion deletes every object. */}}
{{- $release := include "konfidence.release" . | fromJson }}
{{- $install := toString .Values.crds.install }}
{{- if or (eq $install "true") (and (eq $install "auto") (not .Values.namespaces)) }}
{{- $groups := list }}
{{- $reported := list }}
{{- range $domain := $release.domains }}
{{- $groups = append $groups .group }}
{{- range .reportsOn }}{{ $reported = append $reported (printf "%s.%s.yaml" . $domain.group) }}{{ end }}
{{- end }}
{{- $unwanted := list }}
{{- range $path, $_ := .Files.Glob "domains/*/domain.yaml" }}
{{- if not (hasKey $release.domains (dir $path | base)) }}
{{- $domain := $.Files.Get $path | fromYaml }}
{{- range $domain.definitions }}{{ $unwanted = append $unwanted (printf "%s.%s.yaml" . $domain.group) }}{{ end }}
{{- end }}
{{- end }}
{{- range $group := uniq $groups }}
{{- range $path, $_ := $.Files.Glob (printf "definitions/*.%s.yaml" $group) }}
{{- /* The pattern also matches the files of a group whose name ends with this one. */}}
{{- if and (eq (splitn "." 2 (base $path))._1 (printf "%s.yaml" $group)) (not (has (base $path) $unwanted)) }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Delete=false,Prune=false" }}
---
{{- $definition := merge ($.Files.Get $path | fromYaml) (dict "metadata" (dict "annotations" $keep)) }}
{{- with include "konfidence.userLabels" (list $.Values.commonLabels) | fromYaml }}
{{- $definition = merge $definition (dict "metadata" (dict "labels" .)) }}
{{- end }}
{{- if has (base $path) $reported }}
{{- $_ := set (first $definition.spec.versions).schema.openAPIV3Schema.properties.status "default" (dict "observedGeneration" -1) }}
{{- end }}
{{ toYaml $definition }}
{{- end }}
{{- else }}
{{- fail (printf "no definitions of %s: the chart's folder definitions has to be a copy of deploy/crds" $group) }}
{{- end }}
{{- end }}
{{- end }}
