{{/*
What one process needs because of its domains' `flags`, `usesRegistries`, `usesScratch` and `hook`, as JSON. Takes (list $ release account).
  arguments, volumes, mounts   for its container and pod
  registries, hook             the values, if a domain of the process uses them
*/}}
{{- define "konfidence.network" }}
{{- $network := dict "arguments" list "volumes" list "mounts" list }}
{{- $arguments := list }}
{{- range $domain := (index . 1).domains }}
  {{- if eq .account (last $) }}
    {{- range $value, $flag := .flags }}
      {{- with get $domain $value }}{{ $arguments = append $arguments (printf "%s=%s" $flag (include "konfidence.text" .)) }}{{ end }}
    {{- end }}
    {{- /* With --reuse-values, a release has none of the newer defaults. */}}
    {{- if .usesRegistries }}{{ $_ := set $network "registries" (merge dict ((first $).Values.registries | default dict) (dict "ports" (list 443))) }}{{ end }}
    {{- if .usesScratch }}{{ $_ := set $network "scratch" true }}{{ end }}
    {{- if dig "hook" "tokenSecret" "" . }}{{ $_ := set $network "hook" .hook }}{{ end }}
  {{- end }}
{{- end }}
{{- with $network.registries }}
  {{- with .hosts }}{{ $arguments = append $arguments (printf "--registries=%s" (join "," .)) }}{{ end }}
  {{- with .plainHttp }}{{ $arguments = append $arguments (printf "--plain-http=%s" (join "," .)) }}{{ end }}
  {{- with .qps }}{{ $arguments = append $arguments (printf "--registry-qps=%s" (include "konfidence.text" .)) }}{{ end }}
{{- end }}
{{- with $network.hook }}
  {{- $arguments = concat $arguments (list "--hook-listen=0.0.0.0:8081" "--hook-token-file=/var/run/konfidence/hook/token") }}
  {{- $_ := set $network "volumes" (list (dict "name" "hook-token" "secret" (dict "secretName" .tokenSecret))) }}
  {{- $_ := set $network "mounts" (list (dict "name" "hook-token" "mountPath" "/var/run/konfidence/hook" "readOnly" true)) }}
{{- end }}
{{- if $network.scratch }}
  {{- $_ := set $network "volumes" (append $network.volumes (dict "name" "scratch" "emptyDir" (dict "sizeLimit" "256Mi"))) }}
  {{- $_ := set $network "mounts" (append $network.mounts (dict "name" "scratch" "mountPath" "/tmp")) }}
{{- end }}
{{- set $network "arguments" $arguments | toJson }}
{{- end }}
