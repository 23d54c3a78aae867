{{- $release := include "konfidence.release" . | fromJson }}
{{- $label := $release.prefix | trunc 63 | trimAll "-." | quote }}
{{- $includes := dict "viewer" list "editor" (list "viewer") "approver" (list "viewer") "gatekeeper" (list "viewer") "admin" (list "viewer" "editor" "approver" "gatekeeper") }}
{{- range $role, $others := $includes }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "konfidence.metadata" (list $ (printf "%s-%s" $release.prefix $role) "") }}
aggregationRule:
  clusterRoleSelectors:
  {{- range append $others $role }}
  - matchLabels: {konfidence.cloud/aggregate-to-{{ . }}: {{ $label }}}
  {{- end }}
{{- end }}

{{- range $name, $domain := $release.domains }}
{{- range $role, $rules := .roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "konfidence.metadata" (list $ (printf "%s-%s-%s" $release.prefix $name $role) "") }}
    konfidence.cloud/aggregate-to-{{ $role }}: {{ $label }}
rules:
{{- range $rules }}
- {{ merge . (dict "apiGroups" (list $domain.group)) | toJson }}
{{- end }}
{{- end }}
{{- end }}

{{- range $name, $project := .Values.projects }}
{{- range $role, $subjects := .roles }}
{{- range $project.namespaces }}
{{- if and $.Values.namespaces (not (has . $.Values.namespaces)) }}
{{- fail (printf "projects.%s: the policies of this release do not cover %s: add it to namespaces" $name .) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "konfidence.metadata" (list $ (printf "%s-%s-%s" $release.prefix $name $role) .) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $release.prefix }}-{{ $role }}}
subjects: {{ toJson $subjects }}
{{- end }}
{{- end }}
{{- end }}

{{- /* `konfidence status -A` finds a user's projects among that user's own permissions. */}}
{{- range $name, $project := .Values.projects }}
{{- $subjects := list }}
{{- range .roles }}{{ $subjects = concat $subjects . }}{{ end }}
{{- if and $subjects $project.namespaces }}
{{- $role := printf "%s-%s-member" $release.prefix $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "konfidence.metadata" (list $ $role "") }}
rules:
- {apiGroups: [""], resources: [namespaces], resourceNames: {{ toJson $project.namespaces }}, verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
{{ include "konfidence.metadata" (list $ $role "") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects: {{ uniq $subjects | toJson }}
{{- end }}
{{- end }}

{{- /* `konfidence status` reads these Leases to notice absent controllers (D289). */}}
{{- $users := list }}
{{- range .Values.projects }}{{ range .roles }}{{ $users = concat $users . }}{{ end }}{{ end }}
{{- $leases := list }}
{{- range $release.domains }}{{ $leases = concat $leases (.shownLeases | default list) }}{{ end }}
{{- if and $users $leases }}
{{- $name := printf "%s-presence" .Release.Name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "konfidence.metadata" (list $ $name .Release.Namespace) }}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: {{ toJson $leases }}, verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "konfidence.metadata" (list $ $name .Release.Namespace) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: {{ uniq $users | toJson }}
{{- end }}
