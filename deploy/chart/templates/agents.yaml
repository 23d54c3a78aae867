{{- $release := include "konfidence.release" . | fromJson }}
{{- range $name, $domain := $release.domains }}

{{- /* On a hub: the roles that `konfidence cluster join` finds by their label, and binds to the account of an agent. */}}
{{- with $agents := .agents }}
{{- $work := list (dict "apiGroups" (list "") "resources" (list "events") "verbs" (list "create")) }}
{{- range .domains }}
  {{- range ($.Files.Get (printf "permissions/%s.yaml" .) | fromYaml).rules }}
    {{- if and (has $domain.group .apiGroups) (not (has (first .resources) $agents.without)) }}{{ $work = append $work . }}{{ end }}
  {{- end }}
{{- end }}
{{- $names := list }}
{{- range .definitions }}{{ $names = append $names (printf "%s.%s" . $domain.group) }}{{ end }}
{{- $definitions := dict "apiGroups" (list "apiextensions.k8s.io") "resources" (list "customresourcedefinitions") "resourceNames" $names "verbs" (list "get" "list" "watch") }}
{{- range $role, $rules := dict "stages" (uniq $work) "definitions" (list $definitions) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "konfidence.metadata" (list $ (printf "%s-agent-%s" $release.prefix $role) "") }}
    konfidence.cloud/agent-role: {{ $role }}
    konfidence.cloud/agent-namespace: {{ quote $.Release.Namespace }}
rules:
{{- range $rules }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- /* In an agent: how it reaches its hub. */}}
{{- if and .hubGroup (not .hubSecret) }}
{{- $hub := .hub | default dict }}
{{- range list "url" "namespace" "token" }}
  {{- if not (get $hub .) }}{{ fail (printf "domains.%s.hub.%s is missing: use the values from `konfidence cluster join`, or name a Secret in domains.%s.hubSecret" $name . $name) }}{{ end }}
{{- end }}
---
apiVersion: v1
kind: Secret
{{ include "konfidence.metadata" (list $ (printf "%s-hub" $.Release.Name) $.Release.Namespace) }}
data:
  kubeconfig: {{ include "konfidence.kubeconfig" $hub | fromYaml | toJson | b64enc }}
{{- end }}
{{- end }}

{{- /* A kubeconfig with one context. Takes a map with `url`, `ca`, `namespace` and `token`. */}}
{{- define "konfidence.kubeconfig" }}
apiVersion: v1
kind: Config
current-context: hub
clusters:
- name: hub
  cluster:
    server: {{ toJson .url }}
    {{- with .ca }}
    certificate-authority-data: {{ b64enc . | quote }}
    {{- end }}
users:
- {name: agent, user: {token: {{ toJson .token }}}}
contexts:
- {name: hub, context: {cluster: hub, user: agent, namespace: {{ toJson .namespace }}}}
{{- end }}
