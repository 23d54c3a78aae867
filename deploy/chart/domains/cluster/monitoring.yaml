# Every replica reports the Leases, hence `max`.
alerts:
  KonfidenceAgentSilent:
    query: time() - max by (cluster) (konfidence_cluster_last_contact_timestamp_seconds{$scope}) > 60
    for: 2m
    severity: critical
    summary: The agent of the cluster {{ $labels.cluster }} is silent, so the hub can release nothing there.
    remedy: "`konfidence cluster list` shows its last contact, and `konfidence doctor` in that cluster the cause."
  KonfidenceAgentTokenExpiring:
    query: max by (cluster) (konfidence_cluster_token_expiry_timestamp_seconds{$scope}) - time() > 0 < 14 * 86400
    for: 10m
    severity: warning
    summary: The token of the agent of the cluster {{ $labels.cluster }} expires within 14 days.
    remedy: Run `konfidence cluster join` again, and give the new values to the agent.
panels:
- title: Time since the last contact of an agent
  query: time() - max by (cluster) (konfidence_cluster_last_contact_timestamp_seconds{$scope})
  legend: "{{cluster}}"
  unit: s
