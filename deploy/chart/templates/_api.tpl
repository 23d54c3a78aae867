{{/* The reading part of rules, as JSON `{rules}`: no subresource, no Secret, and no verb but get, list and watch. */}}
{{- define "konfidence.reads" }}
{{- $rules := list }}
{{- range . }}
  {{- $verbs := list }}
  {{- range .verbs }}{{ if has . (list "get" "list" "watch") }}{{ $verbs = append $verbs . }}{{ end }}{{ end }}
  {{- /* The API gets single objects of the kinds that only a controller caches. A list reveals them anyway. */}}
  {{- if and (has "list" $verbs) (not (has "get" $verbs)) }}{{ $verbs = prepend $verbs "get" }}{{ end }}
  {{- if and $verbs (not (regexMatch "/|^secrets$" (first .resources))) }}
    {{- $rules = append $rules (merge (dict "verbs" $verbs) .) }}
  {{- end }}
{{- end }}
{{- dict "rules" $rules | toJson }}
{{- end }}

{{/* The rules that allow requests to be sent as another user, as JSON `{rules}`. Takes (list requests defaultGroup). */}}
{{- define "konfidence.onBehalf" }}
{{- $rules := list }}
{{- range first . }}
  {{- $verbs := list }}
  {{- range .verbs }}
    {{- $verbs = concat $verbs (list (print "impersonate-on:user-info:" .) (print "impersonate-on:serviceaccount:" .)) }}
  {{- end }}
  {{- $rules = append $rules (dict "apiGroups" (.apiGroups | default (list (last $))) "resources" .resources "verbs" $verbs) }}
{{- end }}
{{- dict "rules" $rules | toJson }}
{{- end }}
