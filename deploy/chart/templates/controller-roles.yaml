{{- $release := include "konfidence.release" . | fromJson }}
{{- $common := .Files.Get "permissions/process.yaml" | fromYaml }}
{{- range $account, $process := $release.processes }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "konfidence.metadata" (list $ $account $.Release.Namespace) }}
{{- include "konfidence.accountAnnotations" $.Values.serviceAccountAnnotations }}
{{- /* RBAC cannot restrict `create` to names. */}}
{{- $leases := first $common.local }}
{{- $create := merge (dict "verbs" (list "create")) $leases }}
{{- $own := merge (dict "verbs" (without $leases.verbs "create") "resourceNames" $process.leases) $leases }}
{{- include "konfidence.grant" (list $ (printf "%s-election" $account) $.Release.Namespace (list $create $own) (list $account)) }}
{{- end }}
{{- include "konfidence.grantInScope" (list $ (printf "%s-controller-process" $release.prefix) $common.rules (keys $release.processes | sortAlpha)) }}
{{- range $name, $domain := $release.domains }}
{{- include "konfidence.grantInScope" (list $ (printf "%s-%s-controller" $release.prefix $name) (concat .rules (.moreRules | default list)) (list .account)) }}
{{- end }}
