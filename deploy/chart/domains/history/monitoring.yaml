# Every replica exports the same stored totals, hence max.
panels:
- title: Deployments in the last 7 days
  query: max by (project, stage) (increase(konfidence_stage_changes_total{$scope}[7d])) > 0
  legend: "{{project}} {{stage}}"
- title: Lead time from assembly, mean of 7 days, in seconds
  query: max by (project, stage) (increase(konfidence_stage_lead_seconds_total{$scope}[7d]) / increase(konfidence_stage_leads_total{$scope}[7d])) >= 0
  legend: "{{project}} {{stage}}"
- title: Change failure rate of 7 days
  query: max by (project, stage) (increase(konfidence_stage_failed_changes_total{$scope}[7d]) / increase(konfidence_stage_changes_total{$scope}[7d])) >= 0
  legend: "{{project}} {{stage}}"
- title: Time to restore, mean of 7 days, in seconds
  query: max by (project, stage) (increase(konfidence_stage_restore_seconds_total{$scope}[7d]) / increase(konfidence_stage_restores_total{$scope}[7d])) >= 0
  legend: "{{project}} {{stage}}"
