panels:
- title: Requests to the API
  query: sum by (status) (rate(konfidence_api_requests_total{$scope}[5m]))
  legend: "{{status}}"
  unit: reqps
- title: Actions through the API
  query: sum by (verb, outcome) (rate(konfidence_api_actions_total{$scope}[5m]))
  legend: "{{verb}} {{outcome}}"
  unit: ops
- title: Open pages of the console
  query: sum(konfidence_api_streams{$scope})
  legend: streams
