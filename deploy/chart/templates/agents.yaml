{{- $release := include "konfidence.release" . | fromJson }}
{{- range $domain := $release.domains }}

{{- /* On a hub: the roles that `konfidence cluster join` finds by their label, and binds to the account of an agent. */}}
{{- with $agents := .agents }}
{{- $landscape := list (dict "apiGroups" (list "") "resources" (list "events") "verbs" (list "create")) }}
{{- range .domains }}
  {{- range ($.Files.Get (printf "permissions/%s.yaml" .) | fromYaml).rules }}
    {{- if and (has $domain.group .apiGroups) (not (has (first .resources) $agents.without)) }}{{ $landscape = append $landscape . }}{{ end }}
  {{- end }}
{{- end }}
{{- $names := list }}
{{- range .definitions }}{{ $names = append $names (printf "%s.%s" . $domain.group) }}{{ end }}
{{- $definitions := dict "apiGroups" (list "apiextensions.k8s.io") "resources" (list "customresourcedefinitions") "resourceNames" $names "verbs" (list "get" "list" "watch") }}
{{- range $role, $rules := dict "landscape" (uniq $landscape) "definitions" (list $definitions) }}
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
  {{- if not (get $hub .) }}{{ fail (printf "domains.agent.hub.%s is missing: use the values from `konfidence cluster join`, or name a Secret in domains.agent.hubSecret" .) }}{{ end }}
{{- end }}
{{- $cluster := dict "server" $hub.url }}
{{- with $hub.ca }}{{ $_ := set $cluster "certificate-authority-data" (b64enc .) }}{{ end }}
---
apiVersion: v1
kind: Secret
{{ include "konfidence.metadata" (list $ (printf "%s-hub" $.Release.Name) $.Release.Namespace) }}
data:
  kubeconfig: {{ dict "apiVersion" "v1" "kind" "Config" "current-context" "hub"
    "clusters" (list (dict "name" "hub" "cluster" $cluster))
    "users" (list (dict "name" "agent" "user" (dict "token" $hub.token)))
    "contexts" (list (dict "name" "hub" "context" (dict "cluster" "hub" "user" "agent" "namespace" $hub.namespace))) | toJson | b64enc }}
{{- end }}
{{- end }}
