# Every replica reports these metrics, hence `max`.
alerts:
  KonfidenceRollbackWaiting:
    query: max(konfidence_git_returns_waiting{$scope}) > 0
    for: 5m
    severity: critical
    summary: A rollback or a revert has not reached git, so the bad version still runs.
    remedy: "`konfidence status -A` names it first, with what it waits for: a merge, a gate, an approval or the git host."
  # The Stages of one repository can have different causes, and the most frequent one is shown.
  KonfidenceGitRepositoryFailing:
    query: topk by (repository) (1, max by (repository, cause) (konfidence_git_stages_failing{$scope}) > 0)
    for: 2m
    severity: warning
    summary: Promotion through the repository {{ $labels.repository }} has stopped, with the cause {{ $labels.cause }}.
    remedy: "`konfidence status -A` shows the host's answer. Replace a revoked token with `konfidence setup`. Releases that wait go on by themselves afterwards."
  KonfidenceGitReleaseFailed:
    query: max(increase(konfidence_git_releases_failed_total{$scope}[15m])) > 0
    for: 0m
    severity: warning
    summary: A release through git has failed after its commit.
    remedy: "`konfidence status -A` names the app and the cause, and says whether it has been reverted."
  KonfidenceGitTokenExpiring:
    query: max by (repository) (konfidence_git_stages_token_expiring{$scope}) > 0
    for: 10m
    severity: warning
    summary: The token for the repository {{ $labels.repository }} expires within 14 days.
    remedy: Create a new token, and run `konfidence setup` with it in KONFIDENCE_GIT_TOKEN.
  KonfidenceClusterGrantExpiring:
    query: max by (cluster) (konfidence_git_stages_grant_expiring{$scope}) > 0
    for: 10m
    severity: warning
    summary: The token with which a project reads the cluster {{ $labels.cluster }} expires within 14 days.
    remedy: "`konfidence status -A` names the project. Run `konfidence cluster grant` for it again."
panels:
- title: Stages that cannot use their git repository
  query: max by (repository, cause) (konfidence_git_stages_failing{$scope}) > 0
  legend: "{{repository}} {{cause}}"
- title: Failed releases through git in the last hour
  query: max(increase(konfidence_git_releases_failed_total{$scope}[1h]))
  legend: releases
