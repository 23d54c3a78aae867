# The values of deploy/manifests. Its definitions are those in deploy/crds.
crds: {install: false}
domains:
  upgrade: {enabled: true}
monitoring: {podMonitor: true, alerts: true, dashboard: true}
