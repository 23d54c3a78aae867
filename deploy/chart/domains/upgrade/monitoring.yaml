alerts:
  KonfidenceUpgradeBlocked:
    query: >-
      max by (reason)
      (konfidence_upgrade_runs_waiting{$scope,reason!~"Superseded|Suspended|Queued|Soaking|Approval|Window|InFlight"}) > 0
    for: 15m
    severity: warning
    summary: An upgrade run waits with {{ $labels.reason }}.
    remedy: The message of its condition Waiting names the cause.
  KonfidenceUpgradeFailed:
    query: >-
      sum by (reason)
      (increase(konfidence_upgrade_run_duration_seconds_count{$scope,reason!~"RunCompleted|RunCancelled|RunRestored"}[1h])) > 0
    for: 1m
    severity: warning
    summary: An upgrade run ended with {{ $labels.reason }}.
    remedy: Its condition RunSucceeded names the cause, and its status lists the failures. Nothing is rolled back.
panels:
- title: Upgrade runs
  query: max by (state) (konfidence_upgrade_runs{$scope})
  legend: "{{state}}"
- title: Waiting upgrade runs
  query: max by (reason) (konfidence_upgrade_runs_waiting{$scope}) > 0
  legend: "{{reason}}"
- title: Resources being upgraded
  query: max by (outcome) (konfidence_upgrade_resources{$scope})
  legend: "{{outcome}}"
