{{- /* Policies add up, so these open the release's NetworkPolicy for the processes that need it, and for no other. */}}
{{- $release := include "konfidence.release" . | fromJson }}
{{- range $name, $process := $release.processes }}
{{- $labels := printf "%s\napp.kubernetes.io/component: %s" (include "konfidence.labels" $) .component }}
{{- $network := include "konfidence.network" (list $ $release $name) | fromJson }}
{{- if $network.hook }}
---
apiVersion: v1
kind: Service
{{ include "konfidence.metadata" (list $ (printf "%s-hook" $.Release.Name) $.Release.Namespace) }}
spec:
  selector:
    {{- $labels | nindent 4 }}
  ports:
  - {name: hook, port: 8081, targetPort: hook}
{{- end }}
{{- if and $.Values.networkPolicy.enabled (or $network.registries $network.outgoing) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "konfidence.metadata" (list $ (printf "%s-registries" $name) $.Release.Namespace) }}
spec:
  podSelector:
    matchLabels:
      {{- $labels | nindent 6 }}
  policyTypes: [Ingress, Egress]
  {{- with $network.hook }}
  ingress:
  - ports:
    - {protocol: TCP, port: 8081}
    {{- with .from }}
    from: {{ toJson . }}
    {{- end }}
  {{- end }}
  egress:
  - ports:
    {{- include "konfidence.dnsPorts" $ }}
  {{- range $network.outgoing }}
  - {{ toJson . }}
  {{- end }}
  {{- if $network.registries }}
  - ports:
    {{- range concat $network.registries.ports (include "konfidence.proxy" $ | fromJson).ports | uniq }}
    - {protocol: TCP, port: {{ . }}}
    {{- end }}
    {{- with $network.registries.peers }}
    to: {{ toJson . }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
