alerts:
  KonfidenceDown:
    query: absent(konfidence_leader{$scope})
    for: 5m
    severity: critical
    summary: No Konfidence controller reports metrics.
    remedy: Check the pods, the PodMonitor and the NetworkPolicy.
  KonfidenceNoLeader:
    # The second part finds a domain whose own Deployment has stopped reporting.
    query: >-
      (max by (domain) (konfidence_leader{$scope})
      or 0 * max by (domain) (last_over_time(konfidence_leader{$scope}[6h]))) == 0
    for: 5m
    severity: critical
    summary: No replica leads the domain {{ $labels.domain }}.
    remedy: Read /readyz of its pods, and check who holds its Lease.
  KonfidenceLeaseFlapping:
    # A handover is up to two changes, and a rollout up to two handovers.
    query: sum by (domain) (changes(konfidence_leader{$scope}[30m])) > 6
    for: 1m
    severity: warning
    summary: The leader of {{ $labels.domain }} keeps changing.
    remedy: Look for restarts, CPU throttling and a slow API server.
  KonfidenceWatchFailing:
    query: max by (check) (avg_over_time(konfidence_check_failing{$scope,check=~".*/watch/.*"}[5m])) > 0.5
    for: 5m
    severity: warning
    summary: The watch {{ $labels.check }} fails, so nothing that depends on it is decided.
    remedy: /readyz has the message of the API server. Check the roles and the definitions.
  KonfidenceNotReady:
    query: max by (check) (konfidence_check_failing{$scope,probe="readyz",check!~".*/watch/.*"}) == 1
    for: 10m
    severity: warning
    summary: The readiness check {{ $labels.check }} fails.
    remedy: /readyz names the cause, such as a definition of another release.
  KonfidenceQueueStalled:
    query: >-
      sum by (domain) (rate(konfidence_reconciles_total{$scope,outcome!="rest"}[10m])) > 0
      unless sum by (domain) (rate(konfidence_reconciles_total{$scope,outcome="rest"}[10m])) > 0
    for: 10m
    severity: warning
    summary: The domain {{ $labels.domain }} has work, and no reconcile completes.
    remedy: The log of the leader names the objects and the errors.
  KonfidenceQueueHung:
    # A reconcile that never ends is never counted. The window outlasts the restart by the liveness probe.
    query: max by (check) (max_over_time(konfidence_check_failing{$scope,check=~".*/queue"}[30m])) == 1
    for: 1m
    severity: warning
    summary: The liveness check {{ $labels.check }} failed.
    remedy: Read /healthz, or the log of the container before its restart.
panels:
- title: Leaders
  query: sum by (domain) (konfidence_leader{$scope})
  legend: "{{domain}}"
- title: Failing checks
  query: sum by (probe) (konfidence_check_failing{$scope})
  legend: "{{probe}}"
- title: Reconciles
  query: sum by (domain, outcome) (rate(konfidence_reconciles_total{$scope}[5m]))
  legend: "{{domain}} {{outcome}}"
  unit: ops
- title: Reconcile duration, p99
  query: histogram_quantile(0.99, sum by (domain, le) (rate(konfidence_reconcile_duration_seconds_bucket{$scope}[5m])))
  legend: "{{domain}}"
  unit: s
- title: Write requests
  query: sum by (kind, verb) (rate(konfidence_write_requests_total{$scope}[5m]))
  legend: "{{verb}} {{kind}}"
  unit: reqps
