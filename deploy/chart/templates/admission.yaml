{{- /* One policy for each entry of a domain's `policies`; README.md describes the table. */}}
{{- if .Values.rights.enforce }}
{{- $release := include "konfidence.release" . | fromJson }}
{{- $groups := .Values.rights.breakGlassGroups }}
{{- range $groups }}
  {{- if regexMatch "^system:((un)?authenticated(:.*)?|serviceaccounts|nodes|bootstrappers(:.*)?)$" . }}
    {{- fail (printf "rights.breakGlassGroups: %s exempts a whole class of clients; name a narrower group, or set rights.enforce=false" .) }}
  {{- end }}
{{- end }}
{{- $installed := (lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "").items }}
{{- $isAgent := "" }}
{{- range $release.domains }}
  {{- with .agents }}{{ $isAgent = printf "request.userInfo.username.startsWith('system:serviceaccount:%s:%s')" $.Release.Namespace .prefix }}{{ end }}
{{- end }}
{{- range $domain := $release.domains }}
{{- $account := printf "system:serviceaccount:%s:%s" $.Release.Namespace .account }}
{{- range $key, $policy := .policies }}
{{- if and (get $domain (.option | default "enabled")) (ne (dig (.unlessAccountOf | default "") "account" "" $release.domains) $domain.account) }}
{{- $admitted := list $account }}
{{- range .admits }}
  {{- with dig . "account" "" $release.domains }}{{ $admitted = append $admitted (printf "system:serviceaccount:%s:%s" $.Release.Namespace .) }}{{ end }}
{{- end }}
{{- $name := printf "%s-%s" $release.prefix $key }}
{{- include "konfidence.refuseOverlap" (list $ $key $name $installed) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
{{ include "konfidence.metadata" (list $ $name "") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- /* Defaults are spelled out: this struct is atomic, so that a server-side apply without them would conflict. */}}
    matchPolicy: Equivalent
    objectSelector: {}
    {{- with empty .local | ternary $.Values.namespaces (list $domain.namespace) }}
    namespaceSelector:
      matchExpressions:
      - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
    {{- else }}
    namespaceSelector: {}
    {{- end }}
    resourceRules:
    - apiGroups: [{{ dig "group" $domain.group . | quote }}]
      apiVersions: ["*"]
      resources: {{ toJson .resources }}
      operations: {{ toJson .operations }}
      scope: "*"
  matchConditions:
  {{- if .limitsControllers }}
  - name: by-the-controllers
    expression: request.userInfo.username == '{{ $account }}'
  {{- range $other, $expression := .leavesTo }}
  {{- if eq (dig $other "account" "" $release.domains) $domain.account }}
  - name: not-for-{{ $other }}
    expression: {{ printf "!(%s)" $expression | quote }}
  {{- end }}
  {{- end }}
  {{- else if .limitsAgents }}
  - name: by-an-agent
    expression: {{ $isAgent }}
  {{- else }}
  {{- if and .admitsAgents $isAgent }}
  - name: not-by-an-agent
    expression: "!{{ $isAgent }}"
  {{- end }}
  - name: by-a-user
    expression: >-
      !(request.userInfo.username in ['{{ uniq $admitted | join "', '" }}',
      'system:serviceaccount:kube-system:generic-garbage-collector',
      'system:serviceaccount:kube-system:namespace-controller', 'system:kube-controller-manager'])
      && !request.userInfo.?groups.orValue([]).exists(group, group in {{ toJson $groups }})
  {{- end }}
  {{- /* Common variables come first, and only where the table uses them. */}}
  {{- $variables := list }}
  {{- range reverse ($.Files.Get "process/variables.yaml" | fromYamlArray) }}
    {{- if regexMatch (printf "variables\\.%s\\b" .name) (toJson (list $policy $variables)) }}
      {{- $variables = prepend $variables (set . "expression" (tpl .expression $)) }}
    {{- end }}
  {{- end }}
  {{- with concat $variables (.variables | default list) }}
  variables:
  {{- toYaml . | nindent 2 }}
  {{- end }}
  validations:
  {{- range .rules }}
    {{- $rule := pick . "expression" "message" "messageExpression" }}
    {{- if .needs }}
      {{- $right := get $domain.rights .needs }}
      {{- $path := splitList "/" $right.resource }}
      {{- $check := printf "authorizer.group('%s').resource('%s')" $domain.group (first $path) }}
      {{- range rest $path }}{{ $check = printf "%s.subresource('%s')" $check . }}{{ end }}
      {{- if eq (first $path) (first $policy.resources | trimSuffix "/status") }}
        {{- $check = printf "%s.name(request.?name.orValue(''))" $check }}
      {{- end }}
      {{- $_ := set $rule "expression" (printf "!(%s) || %s.namespace(request.?namespace.orValue('')).check('%s').allowed()" .when $check $right.verb) }}
      {{- $_ := set $rule "message" (printf "%s needs the permission %s on %s" .action $right.verb $right.resource) }}
    {{- else if .reserved }}
      {{- $_ := set $rule "expression" (printf "!(%s)" (.when | default "true")) }}
      {{- $_ := set $rule "message" (printf "%s is reserved for the Konfidence controllers and the break-glass groups (%s)" .reserved (join ", " $groups | default "none")) }}
    {{- end }}
    {{- list (set $rule "reason" "Forbidden") | toYaml | nindent 2 }}
  {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
{{ include "konfidence.metadata" (list $ $name "") }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
