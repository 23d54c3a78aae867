# Every replica reports the gauge of templates, hence `max`; only the leader counts, hence `sum`.
alerts:
  KonfidenceTemplateNotReady:
    query: >-
      max by (reason)
      (konfidence_templates{$scope,reason!~"VectorCreated|VectorAdopted|NoDriftDetected|Suspended"}) > 0
    for: 15m
    severity: warning
    summary: A template gets no new vectors, with the reason {{ $labels.reason }}.
    remedy: "`kubectl get vectortemplates -A` finds the template, and `konfidence explain` shows the cause."
panels:
- title: Templates, by the reason of Ready
  query: max by (reason) (konfidence_templates{$scope}) > 0
  legend: "{{reason}}"
- title: Published vectors
  query: sum by (reason) (rate(konfidence_assemblies_total{$scope}[5m]))
  legend: "{{reason}}"
  unit: ops
- title: From drift to publication
  query: histogram_quantile(0.9, sum by (le) (rate(konfidence_assembly_duration_seconds_bucket{$scope}[1h])))
  legend: p90
  unit: s
