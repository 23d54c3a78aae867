# Every replica reports the gauges, hence `max`; only the leader counts, hence `sum`.
alerts:
  KonfidencePromotionBlocked:
    query: max(konfidence_promotions{$scope,state="Blocked"}) > 0
    for: 15m
    severity: warning
    summary: The target of a promotion does not resolve.
    remedy: "`konfidence explain` names the missing Stage or Landscape."
  KonfidencePromotionStalled:
    query: >-
      max(konfidence_promotions{$scope,state="InProgress"}) > 0
      unless sum(rate(konfidence_promotion_transitions_total{$scope,reason="PromotionSucceeded"}[5m])) > 0
    for: 10m
    severity: warning
    summary: Promotions are in progress, and none succeeds.
    remedy: "`konfidence explain` shows why the Stage is not written."
  # The range outlasts the longest delay between two attempts (P38), so that a lasting fault is one alert.
  KonfidencePromotionFailed:
    query: >-
      sum by (reason)
      (increase(konfidence_promotion_transitions_total{$scope,reason=~"PromotionFailed|PromotionTimedOut"}[75m])) > 0
    for: 1m
    severity: warning
    summary: A promotion ended with {{ $labels.reason }}.
    remedy: "`konfidence explain` shows the cause and the time of the next attempt."
panels:
- title: Promotions
  query: max by (state) (konfidence_promotions{$scope})
  legend: "{{state}}"
- title: Transitions of promotions
  query: sum by (reason) (rate(konfidence_promotion_transitions_total{$scope}[5m]))
  legend: "{{reason}}"
  unit: ops
- title: From creation to Stage
  query: histogram_quantile(0.9, sum by (le) (rate(konfidence_drift_to_stage_seconds_bucket{$scope}[1h])))
  legend: p90
  unit: s
- title: Wait for approval
  query: histogram_quantile(0.9, sum by (le) (rate(konfidence_approval_wait_seconds_bucket{$scope}[1h])))
  legend: p90
  unit: s
