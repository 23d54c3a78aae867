{{- /* What a domain needs in one namespace only. That namespace is another product's, so it is never created here. */}}
{{- $release := include "konfidence.release" . | fromJson }}
{{- range $name, $domain := $release.domains }}
{{- if .local }}
{{- include "konfidence.grant" (list $ (printf "%s-%s-controller" $release.prefix $name) .namespace .local (list .account)) }}
{{- end }}
{{- range $default, $rules := .localIn }}
{{- $value := get $domain.namespaceValues $default }}
{{- $namespace := get $domain $value | required (printf "domains.%s.%s is missing" $name $value) }}
{{- include "konfidence.grant" (list $ (printf "%s-%s-controller-%s" $release.prefix $name $default) $namespace $rules (list $domain.account)) }}
{{- end }}
{{- end }}
