{{/*
The release as JSON, joined from the values and the tables:
  prefix     of names outside the release's namespace
  domains    each enabled domain: its values and tables, and the `account` that it runs as
  processes  each Deployment: `component`, `arguments` and the `leases` of its domains
*/}}
{{- define "konfidence.release" -}}
{{- $domains := dict }}
{{- $processes := dict }}
{{- $wanted := deepCopy .Values.domains }}
{{- $agent := dict }}
{{- range $name, $values := .Values.domains }}
  {{- if $values.enabled }}
    {{- $table := $.Files.Get (printf "domains/%s/domain.yaml" $name) | fromYaml }}
    {{- if $table.runs }}{{ $agent = $table }}{{ end }}
    {{- $implied := $table.implies | default list }}
    {{- range $value, $others := $table.impliesWith }}
      {{- if get $values $value }}{{ $implied = concat $implied $others }}{{ end }}
    {{- end }}
    {{- range $implied }}{{ $_ := set $wanted . (set (get $wanted . | default dict) "enabled" true) }}{{ end }}
    {{- range $value, $meaning := $table.requires }}
      {{- if not (get $values $value) }}{{ fail (printf "domains.%s.%s is missing: set it to %s" $name $value $meaning) }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if $agent.runs }}
  {{- range $name, $values := $wanted }}
    {{- if not (has $name $agent.runs) }}
      {{- if and (dig $name "enabled" false $.Values.domains) (not (has $name $agent.replaces)) }}
        {{- fail (printf "the domain %s runs on the hub, and not beside an agent: set domains.%s.enabled=false" $name $name) }}
      {{- end }}
      {{- $_ := set $values "enabled" false }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $name, $values := $wanted }}
  {{- if $values.enabled }}
    {{- range $other, $change := ($.Files.Get (printf "domains/%s/domain.yaml" $name) | fromYaml).changes }}
      {{- $_ := merge (get $wanted $other | default dict) $change }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $name, $values := $wanted }}
  {{- $tables := $.Files.Glob (printf "domains/%s/*.yaml" $name) }}
  {{- if not $tables }}{{ fail (printf "domains.%s: there is no such domain" $name) }}{{ end }}
  {{- if $values.enabled }}
    {{- $domain := merge ($.Files.Get (printf "permissions/%s.yaml" $name) | fromYaml) $values }}
    {{- range $path, $_ := $tables }}
      {{- $domain = merge $domain ($.Files.Get $path | fromYaml) }}
      {{- with $domain.Error }}{{ fail (printf "%s: %s" $path .) }}{{ end }}
    {{- end }}
    {{- range $option, $additions := $domain.options }}
      {{- if get $values $option }}
        {{- range $key, $list := $additions }}{{ $_ := set $domain $key (concat (get $domain $key | default list) $list) }}{{ end }}
      {{- end }}
    {{- end }}
    {{- if $agent.runs }}{{ include "konfidence.leaveToHub" (list $domain $agent) }}{{ end }}
    {{- range $domain.needs }}
      {{- if not (dig . "enabled" false $wanted) }}
        {{- fail (printf "the domain %s needs %s: set domains.%s.enabled=true" $name . .) }}
      {{- end }}
    {{- end }}
    {{- if $domain.ownNamespace }}{{ $_ := set $domain "namespace" ($domain.namespace | default $.Release.Namespace) }}{{ end }}
    {{- if and $.Values.namespaces (not $domain.namespaced) }}
      {{- fail (printf "the domain %s cannot be limited to namespaces: set domains.%s.enabled=false, and run it in a cluster-wide release" $name $name) }}
    {{- end }}
    {{- if and $.Values.namespaces $domain.needsNamespaceListed (not (has $domain.namespace $.Values.namespaces)) }}
      {{- fail (printf "the domain %s works in its own namespace too: add %v to namespaces" $name $domain.namespace) }}
    {{- end }}
    {{- $component := eq $.Values.layout "separate" | ternary (printf "%s-controller" $name) "controllers" }}
    {{- $account := printf "%s-%s" $.Release.Name $component }}
    {{- $process := get $processes $account | default (dict "arguments" list "leases" list) }}
    {{- $arguments := append $process.arguments (printf "--domains=%s" $name) }}
    {{- with $domain.namespaceFlag }}
      {{- $arguments = append $arguments (printf "%s=%s" . (required (printf "domains.%s.namespace is missing" $name) $domain.namespace)) }}
    {{- end }}
    {{- $_ := set $processes $account (dict "component" $component "arguments" $arguments "leases" (concat $process.leases $domain.leases)) }}
    {{- $_ := set $domains $name (set $domain "account" $account) }}
  {{- end }}
{{- end }}
{{- if not $domains }}{{ fail "no domain is enabled: set domains.NAME.enabled=true" }}{{ end }}
{{- /* Namespaced releases may all have the same name. */}}
{{- $prefix := empty .Values.namespaces | ternary .Release.Name (printf "%s-%s" .Release.Name .Release.Namespace) }}
{{- dict "prefix" $prefix "domains" $domains "processes" $processes | toJson }}
{{- end }}

{{/* Removes from a domain of an agent all that concerns the kinds of the hub. Takes (list domain agentTable). */}}
{{- define "konfidence.leaveToHub" }}
{{- $domain := first . }}
{{- $rules := list }}
{{- range $domain.rules }}
  {{- if not (has (last $).hubGroup .apiGroups) }}{{ $rules = append $rules . }}{{ end }}
{{- end }}
{{- range $key, $policy := $domain.policies }}
  {{- if not (or .limitsControllers (has "anchors" .resources)) }}{{ $_ := unset $domain.policies $key }}{{ end }}
{{- end }}
{{- $_ := set (set (unset $domain "roles") "rules" $rules) "group" (last .).group }}
{{- end }}

{{- define "konfidence.labels" -}}
app.kubernetes.io/name: konfidence
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* A scalar as text. Helm reads numbers in a values file as floats, and would print 4711815 as 4.711815e+06. */}}
{{- define "konfidence.text" }}
{{- if kindIs "string" . }}{{ . }}{{ else if not (kindIs "invalid" .) }}{{ toJson . }}{{ end }}
{{- end }}

{{/* Maps of labels or annotations as one, a line for each entry. Takes a list; a later map overrides an earlier one. */}}
{{- define "konfidence.texts" }}
{{- $texts := dict }}
{{- range . }}
  {{- range $key, $value := . }}
    {{- if not (kindIs "invalid" $value) }}{{ $_ := set $texts $key (include "konfidence.text" $value) }}{{ end }}
  {{- end }}
{{- end }}
{{- with $texts }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* Labels from the values, as `konfidence.texts`. They may not replace those by which pods and roles are selected. */}}
{{- define "konfidence.userLabels" }}
{{- range . }}
  {{- range $key, $_ := . }}
    {{- if regexMatch "^(app\\.kubernetes\\.io/(name|instance|component)$|konfidence\\.cloud/aggregate-to-)" $key }}
      {{- fail (printf "the chart selects by the label %s and sets it itself: remove it from commonLabels and podLabels" $key) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- include "konfidence.texts" . }}
{{- end }}

{{/* Metadata that ends with its labels. Takes (list $ name namespace); the namespace may be empty. */}}
{{- define "konfidence.metadata" -}}
metadata:
  name: {{ index . 1 | quote }}
  {{- with index . 2 }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "konfidence.labels" (first .) | nindent 4 }}
    {{- with include "konfidence.userLabels" (list (first .).Values.commonLabels) }}{{ nindent 4 . }}{{ end }}
{{- end }}

{{/* A role and its binding. Takes (list $ name namespace rules accounts); without a namespace they are cluster-wide. */}}
{{- define "konfidence.grant" }}
{{- $root := first . }}
{{- $kind := empty (index . 2) | ternary "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
{{ include "konfidence.metadata" . }}
rules:
{{- range index . 3 }}
- {{ toJson . }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
{{ include "konfidence.metadata" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ index . 1 | quote }}}
subjects:
{{- range index . 4 }}
- {kind: ServiceAccount, name: {{ quote . }}, namespace: {{ quote $root.Release.Namespace }}}
{{- end }}
{{- end }}

{{/* Grants rules wherever the release works. Takes (list $ name rules accounts). */}}
{{- define "konfidence.grantInScope" }}
{{- $root := first . }}
{{- $cluster := list }}
{{- $namespaced := list }}
{{- range index . 2 }}
  {{- /* A Role cannot grant a watch of a cluster-scoped kind. */}}
  {{- if or (not $root.Values.namespaces) (has (first .resources) (list "namespaces" "customresourcedefinitions")) }}
    {{- $cluster = append $cluster . }}
  {{- else }}
    {{- $namespaced = append $namespaced . }}
  {{- end }}
{{- end }}
{{- include "konfidence.grant" (list $root (index . 1) "" $cluster (last .)) }}
{{- range $root.Values.namespaces }}
  {{- include "konfidence.grant" (list $root (index $ 1) . $namespaced (last $)) }}
{{- end }}
{{- end }}

{{/* Fails if another release has this policy for one of our namespaces. Takes (list $ key name installedPolicies). */}}
{{- define "konfidence.refuseOverlap" }}
{{- $root := first . }}
{{- range last . }}
  {{- $owner := list (dig "annotations" "meta.helm.sh/release-namespace" "" .metadata) (dig "annotations" "meta.helm.sh/release-name" "" .metadata) }}
  {{- $own := or (eq .metadata.name (index $ 2)) (deepEqual $owner (list $root.Release.Namespace $root.Release.Name)) }}
  {{- $product := dig "labels" "app.kubernetes.io/name" "" .metadata }}
  {{- if and (not $own) (eq $product "konfidence") (hasSuffix (print "-" (index $ 1)) .metadata.name) }}
    {{- $theirs := (dig "matchConstraints" "namespaceSelector" "matchExpressions" (list dict) .spec | first).values }}
    {{- $overlaps := or (empty $theirs) (empty $root.Values.namespaces) }}
    {{- range $theirs }}{{ $overlaps = or $overlaps (has . $root.Values.namespaces) }}{{ end }}
    {{- if $overlaps }}
      {{- fail (printf "this release overlaps the one with the policy %s (namespaces: %s), and each would deny the other's controllers: turn the domain off in one, or give them disjoint namespaces" .metadata.name (join ", " $theirs | default "all")) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The pods' securityContext as JSON. OpenShift gives each namespace its own user ids, and refuses a pod with the default one. */}}
{{- define "konfidence.podSecurityContext" }}
{{- $context := deepCopy (.Values.podSecurityContext | default dict) }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
  {{- range list "runAsUser" "runAsGroup" }}
    {{- if eq (int (get $context .)) 65532 }}{{ $_ := unset $context . }}{{ end }}
  {{- end }}
{{- end }}
{{- toJson $context }}
{{- end }}
