alerts:
  KonfidenceGateOverridden:
    query: sum(increase(konfidence_gate_overrides_total{$scope}[15m])) > 0
    for: 0m
    severity: warning
    summary: A vector has passed a closed gate by an override.
    remedy: "`kubectl get gaterecords -A --field-selector spec.type=Override` shows who and why."
  KonfidenceVerificationFailed:
    query: sum(increase(konfidence_verifications_failed_total{$scope}[15m])) > 0
    for: 0m
    severity: warning
    summary: A release has failed its checks.
    remedy: The events RolloutAborted and VerificationFailed name the stage and the check.
  KonfidencePolicyNotReady:
    query: max by (reason) (konfidence_stage_policies{$scope,reason!~"Enforced|Lifted"}) > 0
    for: 10m
    severity: warning
    summary: A StagePolicy has the reason {{ $labels.reason }}, so it closes its Stages or protects none.
    remedy: "`konfidence get policies -A` finds it, and `konfidence explain policy/NAME` shows the cause."
panels:
- title: StagePolicies, by the reason of Ready
  query: max by (reason) (konfidence_stage_policies{$scope}) > 0
  legend: "{{reason}}"
- title: Overrides in the last hour
  query: sum(increase(konfidence_gate_overrides_total{$scope}[1h]))
  legend: overrides
