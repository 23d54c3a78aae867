{{- if (.Values.api).enabled }}
{{- $release := include "konfidence.release" . | fromJson }}
{{- $api := .Values.api }}
{{- $image := .Values.image }}
{{- $proxy := include "konfidence.proxy" . | fromJson }}
{{- $name := printf "%s-api" .Release.Name }}
{{- $labels := printf "%s\napp.kubernetes.io/component: api" (include "konfidence.labels" .) }}
{{- if eq (empty $api.tlsSecret) (not $api.behindProxy) }}
{{- fail "set either api.tlsSecret, or api.behindProxy=true if TLS ends at a proxy" }}
{{- end }}

{{- $arguments := list "--listen=0.0.0.0:8443" "--ops-listen=0.0.0.0:8080" (printf "--public-url=%s" (required "api.publicUrl is missing" $api.publicUrl)) }}
{{- $served := list }}
{{- $registries := $api.registries | default list }}
{{- range $domain, $_ := $release.domains }}
  {{- with .registry }}{{ $registries = concat $registries (kindIs "slice" . | ternary . (list .)) | uniq }}{{ end }}
  {{- if .api }}
    {{- $served = append $served $domain }}
    {{- if .namespaceFlag }}{{ $arguments = append $arguments (printf "%s=%s" .namespaceFlag (.namespace | default $.Release.Namespace)) }}{{ end }}
  {{- end }}
{{- end }}
{{- if not $served }}{{ fail "api.enabled: no enabled domain has pages" }}{{ end }}
{{- $flags := dict "domains" (join "," $served) "namespaces" (join "," .Values.namespaces) "token-audience" $api.tokenAudience "session-lifetime" $api.sessionLifetime }}
{{- $_ := merge $flags (dict "registry" (join "," $registries) "plain-http" (join "," (.Values.registries).plainHttp)) }}
{{- $provider := and $registries (.Values.registries).provider | default "" }}
{{- $identity := include "konfidence.identity" $provider | fromJson }}
{{- $_ := set $flags "registry-provider" $provider }}
{{- if $api.registrySecret }}{{ $_ := set $flags "registry-config" "/etc/konfidence/registry/.dockerconfigjson" }}{{ end }}
{{- if $api.registryCaSecret }}{{ $_ := set $flags "registry-ca-file" "/etc/konfidence/registry-ca/ca.crt" }}{{ end }}
{{- $secrets := dict "tls" $api.tlsSecret "registry" $api.registrySecret "registry-ca" $api.registryCaSecret }}
{{- if $api.tlsSecret }}
  {{- $_ := merge $flags (dict "tls-cert" "/etc/konfidence/tls/tls.crt" "tls-key" "/etc/konfidence/tls/tls.key") }}
{{- else }}
  {{- $arguments = append $arguments "--behind-proxy" }}
{{- end }}
{{- with $api.oidc }}
{{- if .issuer }}
  {{- $_ := merge $flags (dict "oidc-issuer" .issuer "oidc-client-id" (required "api.oidc.clientId is missing" .clientId) "oidc-scopes" (join "," .scopes)
    "oidc-username-claim" .usernameClaim "oidc-username-prefix" .usernamePrefix "oidc-groups-claim" .groupsClaim "oidc-groups-prefix" .groupsPrefix) }}
  {{- $_ := merge $flags (dict "oidc-recheck" .recheck "oidc-post-logout-url" .postLogoutUrl "session-secrets" (printf "%s/%s-sessions" $.Release.Namespace $name)) }}
  {{- $_ := merge $secrets (dict "oidc" .clientSecret "oidc-ca" .caSecret) }}
  {{- if .clientSecret }}{{ $_ := set $flags "oidc-client-secret-file" "/etc/konfidence/oidc/client-secret" }}{{ end }}
  {{- if .caSecret }}{{ $_ := set $flags "oidc-ca-file" "/etc/konfidence/oidc-ca/ca.crt" }}{{ end }}
{{- end }}
{{- end }}
{{- range $flag, $value := $flags }}{{ if $value }}{{ $arguments = append $arguments (printf "--%s=%s" $flag $value) }}{{ end }}{{ end }}
{{- if eq $api.impersonation "none" }}{{ $arguments = append $arguments "--read-only" }}{{ end }}
{{- $helper := include "konfidence.helper" (and $api.registrySecret (.Values.registries).helper) | fromJson }}
{{- $volumes := $helper.volumes }}
{{- $mounts := $helper.mounts }}
{{- range $volume, $secret := $secrets }}
  {{- if $secret }}
    {{- $volumes = append $volumes (dict "name" $volume "secret" (dict "secretName" $secret)) }}
    {{- $mounts = append $mounts (dict "name" $volume "mountPath" (print "/etc/konfidence/" $volume) "readOnly" true) }}
  {{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "konfidence.metadata" (list $ $name .Release.Namespace) }}
spec:
  replicas: {{ $api.replicas | default 2 }}
  strategy: {type: RollingUpdate}
  selector:
    matchLabels:
      {{- $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
        {{- with include "konfidence.userLabels" (list $identity.labels .Values.commonLabels .Values.podLabels) }}{{ nindent 8 . }}{{ end }}
      {{- with include "konfidence.texts" (list .Values.podAnnotations) }}
      annotations:{{ nindent 8 . }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      securityContext: {{ include "konfidence.podSecurityContext" $ }}
      {{- range $field, $value := merge (dict "imagePullSecrets" $image.pullSecrets "volumes" $volumes "initContainers" $helper.containers) (pick .Values "priorityClassName" "nodeSelector" "tolerations" "affinity") }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
      - name: api
        image: "{{ $image.repository }}{{ with $image.digest }}@{{ . }}{{ else }}:{{ include "konfidence.text" $image.tag | default .Chart.AppVersion }}{{ end }}"
        imagePullPolicy: {{ $image.pullPolicy }}
        command: [/konfidence-api]
        args:
        {{- range concat $arguments $api.extraArgs }}
        - {{ toYaml . }}
        {{- end }}
        env:
        - name: RUST_LOG
          value: {{ quote .Values.logLevel }}
        {{- range $proxy.env }}
        - {{ toJson . }}
        {{- end }}
        {{- with $mounts }}
        volumeMounts: {{ toJson . }}
        {{- end }}
        ports:
        - {name: api, containerPort: 8443}
        - {name: http, containerPort: 8080}
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 5
        resources: {{ toJson $api.resources }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: Service
{{ include "konfidence.metadata" (list $ $name .Release.Namespace) }}
spec:
  selector:
    {{- $labels | nindent 4 }}
  ports:
  - {name: {{ $api.behindProxy | ternary "http" "https" }}, port: {{ $api.behindProxy | ternary 80 443 }}, targetPort: api}

{{- if .Values.networkPolicy.enabled }}
---
{{/* It adds to the policy of the release, which opens the API server and the port of health and metrics. */ -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "konfidence.metadata" (list $ $name .Release.Namespace) }}
spec:
  podSelector:
    matchLabels:
      {{- $labels | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - {protocol: TCP, port: 8443}
    {{- with $api.from }}
    from: {{ toJson . }}
    {{- end }}
  {{- if or $api.oidc.issuer $registries }}
  egress:
  - ports:
    {{- include "konfidence.dnsPorts" $ }}
  {{- range $identity.egress }}
  - {{ toJson . }}
  {{- end }}
  - ports:
    {{- range concat $api.egressPorts $proxy.ports | uniq }}
    - {protocol: TCP, port: {{ . }}}
    {{- end }}
    {{- with $api.egressPeers }}
    to: {{ toJson . }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
