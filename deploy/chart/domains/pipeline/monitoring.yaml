# Every replica reports the gauges, hence `max`; only the leader counts, hence `sum`.
alerts:
  # Soaks, approvals and failed checks hold a stage on purpose. These gates hold it because something is broken.
  KonfidencePipelineBlocked:
    query: >-
      max by (gate, reason) (konfidence_pipeline_stages_waiting{$scope,gate=~"preparation|evidence|backend"}
      or konfidence_pipeline_stages_waiting{$scope,reason=~"SignatureInvalid|SigningKeyNotReady"}) > 0
    for: 15m
    severity: warning
    summary: A stage is held at the gate {{ $labels.gate }}, with the reason {{ $labels.reason }}.
    remedy: "`kubectl get servings -A` finds the stage, and `konfidence pipeline explain` shows the cause."
  KonfidencePipelineUnrecorded:
    query: max(konfidence_pipeline_stages_unrecorded{$scope}) > 0
    for: 15m
    severity: warning
    summary: A signed record cannot be stored, so a stage or those after it deploy nothing.
    remedy: The condition Recorded of the Serving names the registry or the key.
  KonfidencePipelineStarved:
    query: max(konfidence_pipeline_stages_starved{$scope}) > 0
    for: 15m
    severity: warning
    summary: An upstream stage deploys faster than its soak, so the next stage never deploys.
    remedy: The condition Starved of the Serving names the stage. Shorten the soak, or make that stage Manual.
  KonfidencePipelineDegraded:
    query: sum(increase(konfidence_pipeline_degradations_total{$scope}[1h])) > 0
    for: 1m
    severity: warning
    summary: Argo CD has reported a stage as degraded.
    remedy: "`kubectl get servings -A` finds the stage. Promote an earlier Preparation to roll it back."
  KonfidencePipelineRenderFailed:
    query: sum(increase(konfidence_pipeline_renders_total{$scope,result="failed"}[1h])) > 0
    for: 1m
    severity: warning
    summary: An Order could not be rendered.
    remedy: "`kubectl get orders -A` finds it, and its condition Ready has the cause."
panels:
- title: Waiting stages of pipelines
  query: max by (gate, reason) (konfidence_pipeline_stages_waiting{$scope}) > 0
  legend: "{{gate}} {{reason}}"
- title: Promotions of pipelines
  query: sum by (mode) (rate(konfidence_pipeline_promotions_total{$scope}[5m]))
  legend: "{{mode}}"
  unit: ops
- title: From rendering to healthy
  query: histogram_quantile(0.9, sum by (le) (rate(konfidence_pipeline_lead_time_seconds_bucket{$scope}[1h])))
  legend: p90
  unit: s
