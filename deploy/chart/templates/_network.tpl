{{/*
What one process needs because of its domains' `flags`, `switches`, `reaches`, `usesRegistries`, `usesScratch` and `hook`, as JSON. Takes (list $ release account).
  arguments, volumes, mounts   for its container and pod
  containers, labels           the init containers and further labels of its pod
  registries, hook             the values, if a domain of the process uses them
*/}}
{{- define "konfidence.network" }}
{{- $network := dict "arguments" list "volumes" list "mounts" list }}
{{- $arguments := list }}
{{- range $domain := (index . 1).domains }}
  {{- if eq .account (last $) }}
    {{- range $value, $flag := .flags }}
      {{- $given := get $domain $value }}
      {{- if kindIs "map" $given }}
        {{- range $name, $text := $given }}{{ $arguments = append $arguments (printf "%s=%s=%s" $flag $name $text) }}{{ end }}
      {{- else if kindIs "slice" $given }}
        {{- range $given }}{{ $arguments = append $arguments (printf "%s=%s" $flag .) }}{{ end }}
      {{- else if $given }}{{ $arguments = append $arguments (printf "%s=%s" $flag (include "konfidence.text" $given)) }}{{ end }}
    {{- end }}
    {{- range .switches }}{{ $arguments = append $arguments . }}{{ end }}
    {{- with .reaches }}{{ $_ := set $network "outgoing" (concat ($network.outgoing | default list) .) }}{{ end }}
    {{- if has "--check-services" (.switches | default list) }}
      {{- $shared := list }}
      {{- range (first $).Values.domains }}{{ $shared = concat $shared (.sharedNamespaces | default list) }}{{ end }}
      {{- with $shared }}
        {{- $named := dict "key" "kubernetes.io/metadata.name" "operator" "In" "values" . }}
        {{- $rule := dict "to" (list (dict "namespaceSelector" (dict "matchExpressions" (list $named)))) }}
        {{- $_ := set $network "outgoing" (append $network.outgoing $rule) }}
      {{- end }}
    {{- end }}
    {{- /* With --reuse-values, a release has none of the newer defaults. */}}
    {{- if .usesRegistries }}{{ $_ := set $network "registries" (merge dict ((first $).Values.registries | default dict) (dict "ports" (list 443))) }}{{ end }}
    {{- if or .servers .hosts .hubGroup }}{{ $_ := set $network "outgoing" (append ($network.outgoing | default list) (.egress | default dict)) }}{{ end }}
    {{- if .credentialsSecret }}
      {{- $name := trimPrefix "--" .credentialsFlag }}
      {{- $arguments = append $arguments (printf "--%s=/var/run/konfidence/%s" $name $name) }}
      {{- $_ := set $network "volumes" (append $network.volumes (dict "name" $name "secret" (dict "secretName" .credentialsSecret))) }}
      {{- $_ := set $network "mounts" (append $network.mounts (dict "name" $name "mountPath" (printf "/var/run/konfidence/%s" $name) "readOnly" true)) }}
    {{- end }}
    {{- if .hubGroup }}
      {{- $arguments = append $arguments "--hub-kubeconfig=/var/run/konfidence/hub/kubeconfig" }}
      {{- $secret := .hubSecret | default (printf "%s-hub" (first $).Release.Name) }}
      {{- $_ := set $network "volumes" (append $network.volumes (dict "name" "hub" "secret" (dict "secretName" $secret))) }}
      {{- $_ := set $network "mounts" (append $network.mounts (dict "name" "hub" "mountPath" "/var/run/konfidence/hub" "readOnly" true)) }}
      {{- /* A new token then takes effect at once, and not when the kubelet next updates the volume. */}}
      {{- $_ := set $network "annotations" (dict "konfidence.cloud/hub-checksum" (toJson .hub | sha256sum)) }}
    {{- end }}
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
  {{- $_ := set $network "volumes" (append $network.volumes (dict "name" "hook-token" "secret" (dict "secretName" .tokenSecret))) }}
  {{- $_ := set $network "mounts" (append $network.mounts (dict "name" "hook-token" "mountPath" "/var/run/konfidence/hook" "readOnly" true)) }}
{{- end }}
{{- with $network.registries }}
  {{- if and (not .loginSecret) (not .provider) (or .pull .push) }}{{ fail "registries.pull and registries.push need registries.loginSecret or registries.provider" }}{{ end }}
  {{- with .provider }}
    {{- $identity := include "konfidence.identity" . | fromJson }}
    {{- $arguments = append $arguments (printf "--registry-provider=%s" .) }}
    {{- $_ := set $network "labels" $identity.labels }}
    {{- $_ := set $network "outgoing" (concat ($network.outgoing | default list) $identity.egress) }}
  {{- end }}
  {{- with .pull }}{{ $arguments = append $arguments (printf "--registry-pull=%s" (join "," .)) }}{{ end }}
  {{- with .push }}{{ $arguments = append $arguments (printf "--registry-push=%s" (join "," .)) }}{{ end }}
  {{- with .caSecret }}
    {{- $arguments = append $arguments "--registry-ca-file=/var/run/konfidence/registry-ca/ca.crt" }}
    {{- $_ := set $network "volumes" (append $network.volumes (dict "name" "shared-registry-ca" "secret" (dict "secretName" .))) }}
    {{- $_ := set $network "mounts" (append $network.mounts (dict "name" "shared-registry-ca" "mountPath" "/var/run/konfidence/registry-ca" "readOnly" true)) }}
  {{- end }}
  {{- if .loginSecret }}
    {{- $helper := include "konfidence.helper" .helper | fromJson }}
    {{- $arguments = append $arguments "--registry-config=/var/run/konfidence/login/.dockerconfigjson" }}
    {{- $_ := set $network "containers" $helper.containers }}
    {{- $_ := set $network "volumes" (append (concat $network.volumes $helper.volumes) (dict "name" "shared-login" "secret" (dict "secretName" .loginSecret))) }}
    {{- $_ := set $network "mounts" (append (concat $network.mounts $helper.mounts) (dict "name" "shared-login" "mountPath" "/var/run/konfidence/login" "readOnly" true)) }}
  {{- end }}
{{- end }}
{{- if $network.scratch }}
  {{- $_ := set $network "volumes" (append $network.volumes (dict "name" "scratch" "emptyDir" (dict "sizeLimit" "256Mi"))) }}
  {{- $_ := set $network "mounts" (append $network.mounts (dict "name" "scratch" "mountPath" "/tmp")) }}
{{- end }}
{{- set $network "arguments" $arguments | toJson }}
{{- end }}

{{/* What a pod needs for the workload identity of a cloud, as JSON `{labels, egress}`. Takes `registries.provider`. */}}
{{- define "konfidence.identity" }}
{{- $labels := dict }}
{{- /* The identity services on the node, with their ports. */}}
{{- $services := dict }}
{{- if eq . "aws" }}
  {{- /* The agent of EKS Pod Identity. */}}
  {{- $services = dict "169.254.170.23/32" 80 "fd00:ec2::23/128" 80 }}
{{- else if eq . "gcp" }}
  {{- /* GKE's metadata server, as a policy sees it with Dataplane V2 and with Calico. */}}
  {{- $services = dict "169.254.169.254/32" 80 "169.254.169.252/32" 988 }}
{{- else if eq . "azure" }}
  {{- $labels = dict "azure.workload.identity/use" "true" }}
{{- end }}
{{- $egress := list }}
{{- range $cidr, $port := $services }}
  {{- $egress = append $egress (dict "to" (list (dict "ipBlock" (dict "cidr" $cidr))) "ports" (list (dict "protocol" "TCP" "port" $port))) }}
{{- end }}
{{- dict "labels" $labels "egress" $egress | toJson }}
{{- end }}

{{/* What brings a credential helper into a pod's $PATH, as JSON `{containers, volumes, mounts}`. Takes `registries.helper`. */}}
{{- define "konfidence.helper" }}
{{- if and . .image }}
  {{- $confined := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
  {{- $copy := dict "name" "helper" "image" .image "command" (list "cp" (required "registries.helper.path is missing" .path) "/konfidence-helper/")
    "volumeMounts" (list (dict "name" "credential-helper" "mountPath" "/konfidence-helper")) "securityContext" $confined
    "resources" (dict "requests" (dict "cpu" "10m" "memory" "32Mi")) }}
  {{- dict "containers" (list $copy) "volumes" (list (dict "name" "credential-helper" "emptyDir" dict))
    "mounts" (list (dict "name" "credential-helper" "mountPath" "/usr/local/bin" "readOnly" true)) | toJson }}
{{- else }}
  {{- dict "containers" list "volumes" list "mounts" list | toJson }}
{{- end }}
{{- end }}

{{/* The ports of a NetworkPolicy's rule for DNS. OpenShift's DNS pods listen on 5353, and a policy sees the pod's port. */}}
{{- define "konfidence.dnsPorts" }}
{{- range list 53 5353 }}
    - {protocol: UDP, port: {{ . }}}
    - {protocol: TCP, port: {{ . }}}
{{- end }}
{{- end }}

{{/* The proxy that `extraEnv` names, as JSON `{env, ports}`. The port of one that comes from a Secret is not known. Takes $. */}}
{{- define "konfidence.proxy" }}
{{- $env := list }}
{{- $ports := list }}
{{- range .Values.extraEnv }}
  {{- if has (upper .name) (list "HTTPS_PROXY" "HTTP_PROXY" "NO_PROXY") }}
    {{- $env = append $env . }}
    {{- if and .value (ne (upper .name) "NO_PROXY") }}
      {{- $named := regexFind ":[0-9]+/?$" .value | trimAll ":/" }}
      {{- $ports = append $ports ($named | default (hasPrefix "https:" .value | ternary 443 80) | int) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- dict "env" $env "ports" $ports | toJson }}
{{- end }}

{{/* The annotations of a service account, after its metadata. */}}
{{- define "konfidence.accountAnnotations" }}
{{- with include "konfidence.texts" (list .) }}
  annotations:{{ nindent 4 . }}
{{- end }}
{{- end }}
