{{- if (.Values.api).enabled }}
{{- $release := include "konfidence.release" . | fromJson }}
{{- $mode := .Values.api.impersonation }}
{{- $accounts := list (printf "%s-api" .Release.Name) }}
{{- $name := printf "%s-api" $release.prefix }}
{{- if and (eq $mode "constrained") (semverCompare "<1.36.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "constrained impersonation needs Kubernetes 1.36, and this is %s: set api.impersonation to none, which disables all actions, or read SECURITY.md and set it to unrestricted" .Capabilities.KubeVersion.Version) }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "konfidence.metadata" (list $ (first $accounts) .Release.Namespace) }}
{{- include "konfidence.accountAnnotations" .Values.api.serviceAccountAnnotations }}

{{- $identity := list
  (dict "apiGroups" (list "authentication.k8s.io") "resources" (list "tokenreviews") "verbs" (list "create"))
  (dict "apiGroups" (list "authorization.k8s.io") "resources" (list "subjectaccessreviews") "verbs" (list "create"))
  (dict "apiGroups" (list "apiextensions.k8s.io") "resources" (list "customresourcedefinitions") "verbs" (list "list" "watch")) }}
{{- if eq $mode "constrained" }}
  {{- $identity = append $identity (dict "apiGroups" (list "authentication.k8s.io") "resources" (list "users" "groups") "verbs" (list "impersonate:user-info")) }}
  {{- $identity = append $identity (dict "apiGroups" (list "authentication.k8s.io") "resources" (list "serviceaccounts") "verbs" (list "impersonate:serviceaccount")) }}
{{- else if eq $mode "unrestricted" }}
  {{- $identity = append $identity (dict "apiGroups" (list "") "resources" (list "users" "groups" "serviceaccounts") "verbs" (list "impersonate")) }}
{{- end }}
{{- include "konfidence.grant" (list $ (printf "%s-identity" $name) "" $identity $accounts) }}

{{- if .Values.api.oidc.issuer }}
{{- /* They have no data here, so Helm leaves the sessions in them. */}}
{{- $secrets := list }}
{{- range until 8 }}
{{- $secrets = append $secrets (printf "%s-api-sessions-%d" $.Release.Name .) }}
---
apiVersion: v1
kind: Secret
{{ include "konfidence.metadata" (list $ (last $secrets) $.Release.Namespace) }}
{{- end }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" $secrets "verbs" (list "get" "patch") }}
{{- include "konfidence.grant" (list $ (printf "%s-sessions" $name) .Release.Namespace (list $rule) $accounts) }}
{{- end }}

{{- /* It reads what the controller of a domain reads, so that its explanations are the controller's. */}}
{{- range $domain, $_ := $release.domains }}
{{- if .api }}
  {{- $rules := concat (include "konfidence.reads" .rules | fromJson).rules (.api.reads | default list) }}
  {{- $local := .api.localActions | empty | ternary list (include "konfidence.reads" .local | fromJson).rules }}
  {{- if eq $mode "constrained" }}
    {{- $rules = concat $rules (include "konfidence.onBehalf" (list .api.actions .group) | fromJson).rules }}
    {{- $local = concat $local (include "konfidence.onBehalf" (list .api.localActions .group) | fromJson).rules }}
  {{- end }}
  {{- include "konfidence.grantInScope" (list $ (printf "%s-%s" $name $domain) $rules $accounts) }}
  {{- if $local }}
    {{- include "konfidence.grant" (list $ (printf "%s-%s-local" $name $domain) .namespace $local $accounts) }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
