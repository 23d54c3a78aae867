# Every replica reports the gauges, hence `max`; only the leader counts, hence `sum`.
alerts:
  # A stage that has had no vector yet, or exposes nothing on purpose, has no fault. A failed return has an alert of its own.
  KonfidenceStageNotServing:
    query: >-
      max by (serving_reason)
      (konfidence_stages{$scope,serving_reason!~"RouteProgrammed|InPlace|SideBySide|Updating|NeverActivated|NoExposedResults|ReturnFailed"}) > 0
    for: 5m
    severity: critical
    summary: A stage has no programmed route, with the reason {{ $labels.serving_reason }}.
    remedy: "`kubectl get stages -A` finds the stage, and `konfidence explain` shows the cause."
  KonfidenceReturnFailed:
    query: max(konfidence_stage_returns{$scope,reason="ReturnFailed"}) > 0
    for: 1m
    severity: critical
    summary: An application has not returned to its earlier vector, so users may get the one that has failed.
    remedy: "The first line of `konfidence status` has the cause and the remedy."
  KonfidenceActivationFailed:
    query: sum(increase(konfidence_activations_total{$scope,result="failed"}[1h])) > 0
    for: 1m
    severity: warning
    summary: A vector could not be activated.
    remedy: "`konfidence explain` shows the cause. Promote a corrected vector, or delete the VectorActivation to retry."
panels:
- title: Stages, by the reason of Serving
  query: max by (serving_reason) (konfidence_stages{$scope}) > 0
  legend: "{{serving_reason}}"
- title: Waiting activations
  query: max by (reason) (konfidence_activation_waiting{$scope}) > 0
  legend: "{{reason}}"
- title: Finished activations
  query: sum by (result) (rate(konfidence_activations_total{$scope}[5m]))
  legend: "{{result}}"
  unit: ops
- title: Duration of activations
  query: histogram_quantile(0.9, sum by (le) (rate(konfidence_activation_duration_seconds_bucket{$scope}[1h])))
  legend: p90
  unit: s
- title: Writes of routes
  query: sum by (action) (rate(konfidence_route_writes_total{$scope}[5m]))
  legend: "{{action}}"
  unit: ops
