alerts:
  KonfidenceNotificationsFailing:
    query: sum(increase(konfidence_notifications_failed_total{$scope}[10m])) > 0
    for: 15m
    severity: warning
    summary: A Notifier cannot deliver its messages.
    remedy: "`konfidence get notifiers -A` finds it, and `konfidence notify test` shows the answer of its receiver."
panels:
- title: Messages delivered in the last hour
  query: sum(increase(konfidence_notifications_delivered_total{$scope}[1h]))
  legend: messages
