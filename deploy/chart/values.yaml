image:
  # A placeholder: no image is published. Build and push one as docs/image.md describes.
  repository: registry.example/konfidence
  # Default: the chart's appVersion. A digest (sha256:...) takes precedence.
  # Quote a tag that YAML would change as a number, such as "0123456" or "1.0".
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# One entry for each folder in domains/. A domain that is off installs no definition, role or policy.
domains:
  application:
    # Releases teams' own applications with Flux: see docs/application/guide.md. It also turns on delivery, history,
    # landscape, policy and promotion. Its records are in the release's namespace, unless `namespace` names another.
    enabled: false
    # Where applications are pushed, such as "registry.example/{project}": one prefix, or a list.
    registry: []
    # The shared namespaces in which applications run, such as default. The NetworkPolicy lets checks call their Services.
    sharedNamespaces: []
  git:
    # Releases by commits that Argo CD or Flux applies: see docs/git/guide.md. It needs an image with git, and also turns on
    # delivery, history, landscape, policy and promotion. Its Secrets are in the release's namespace.
    enabled: false
    # Where projects with `components` store vectors, such as "registry.example/{project}": one prefix, or a list. It also
    # turns on assembly. Projects with `apps` need none.
    registry: []
    # Lets the controllers create the Stages of new apps. Admission (rights.enforce) confines that permission to the projects
    # that were set up with `konfidence setup --auto-join`.
    autoJoin: false
  promotion:
    enabled: true
  landscape:
    enabled: true
    # Lets the controllers list all Secrets, values included. Without that they cannot tell that a deleted Landscape's namespace
    # has none, and keep it.
    listSecrets: false
  assembly:
    # Lets the controllers get Secrets and reach `registries`: see docs/promotion/reference.md.
    enabled: false
    # Whether templates without the annotation konfidence.cloud/mode are assembled too.
    assembleByDefault: false
    hook:
      # A Secret in the release's namespace whose key `token` is the bearer token of notifications. Empty: no hook.
      tokenSecret: ""
      # Peers that may send notifications. Empty: all.
      from: []
  delivery:
    # Needs the Gateway API, a Gateway and a deployer: see docs/routing/guide.md. Its flags go into `extraEnv`.
    enabled: false
  deployer:
    # Lets Flux or Argo CD run vectors: see docs/routing/guide.md. Needs delivery. The templates are in the release's
    # namespace, unless `namespace` names another.
    enabled: false
  policy:
    # Gates and rollouts: see docs/policy/reference.md. The templates of Jobs are in the release's namespace, unless `namespace`
    # names another.
    enabled: false
    # The servers that checks may name, such as `main: http://prometheus.monitoring:9090`.
    servers: {}
    # A Secret in the release's namespace with `ca.crt`, and under the name of a server its bearer token or its headers.
    credentialsSecret: ""
    # The rule of the NetworkPolicy for those servers, with `to` and `ports`. Empty: all, while there are any servers.
    egress: {}
  history:
    # Records who released what to each stage: see docs/history/guide.md.
    enabled: false
  notification:
    # Needs history, and lets the controllers get Secrets: see docs/notification/guide.md.
    enabled: false
    # The hosts that Notifiers may send to, such as hooks.slack.com. Empty: none.
    hosts: []
    # The URL of the console, for the links in messages.
    consoleUrl: ""
    # A Secret in the release's namespace with `ca.crt`, for receivers with a CA of their own.
    credentialsSecret: ""
    # The rule of the NetworkPolicy for those hosts, with `to` and `ports`. Empty: all, while there are any hosts.
    egress: {}
  cluster:
    # Makes this release a hub, which the agents of other clusters can join: see docs/clusters/guide.md. Needs delivery.
    enabled: false
  agent:
    # Makes this release the agent of a hub. `konfidence cluster join` writes these values. Beside it only delivery, the
    # deployer and application can run, and promotion and landscape are off.
    enabled: false
    cluster: ""
    # The namespaces that the hub may fill.
    namespaces: []
    # The hub's `url`, its `ca` as PEM, the `namespace` of its controllers, and the agent's `token`.
    hub: {}
    # In place of `hub`: a Secret in the release's namespace whose key `kubeconfig` has all of that.
    hubSecret: ""
    # The servers that checks may name in this cluster, and their credentials, as for policy.
    servers: {}
    credentialsSecret: ""
    # The rule of the NetworkPolicy for the hub and those servers, with `to` and `ports`. Empty: all.
    egress: {}
  pipeline:
    # Needs Argo CD and an image with Helm: see docs/pipeline/guide.md. Leave it off where Kokumi runs.
    enabled: false
    # Namespace of the Kitchen, its key and the default Registry. It has to exist, as has that of Argo CD.
    namespace: kokumi
    argocdNamespace: argocd
  upgrade:
    # Leave it off where SKE runs upgrades: the kinds have the same names.
    enabled: false
    # Namespace of the snapshots. It has to exist.
    namespace: kratix-platform-system

# OCI registries, for the domains that use them.
registries:
  # Hosts that objects may name, such as "*.example.com". Empty: all.
  hosts: []
  # Hosts that may be reached without TLS. Empty: loopback addresses and the Services of the cluster.
  plainHttp: []
  # Requests per second to one host.
  qps: 20
  # What the NetworkPolicy opens besides DNS. Token services, blob stores and git hosts count too. Empty peers: all.
  ports: [443]
  peers: []
  # aws, gcp or azure: the controllers and the API log in to that cloud's registries with the identity of their service
  # accounts, wherever no Secret has credentials. See serviceAccountAnnotations.
  provider: ""
  # A Secret of the type kubernetes.io/dockerconfigjson in the release's namespace, with the controllers' own logins or
  # credential helpers: see docs/logins.md.
  loginSecret: ""
  # A Secret in the release's namespace whose key ca.crt has the certificates of the registries' private authorities.
  caSecret: ""
  # Where projects may pull with these logins, and where they may also push, such as "registry.example/{project}". Empty: nowhere.
  pull: []
  push: []
  # An image that has `cp` and a statically linked credential helper, and the helper's path in it.
  helper:
    image: ""
    path: ""

# Annotations of the controllers' service accounts, by which a cloud gives them an identity.
serviceAccountAnnotations: {}

# combined: one Deployment for all domains. separate: a Deployment and a ServiceAccount for each.
layout: combined

# Limits the release to these namespaces: those of its projects and of their Landscapes. Empty: the whole cluster.
namespaces: []

crds:
  # Whether the release installs and upgrades the definitions: true, false, or auto (unless `namespaces` is set).
  install: auto

rights:
  # Whether the admission policies are installed. Without them, a user who may write a status can forge an approval.
  enforce: true
  # Members are exempt from the policies, but not from RBAC: for emergencies, and for the tool that restores backups.
  breakGlassGroups: ["system:masters", "konfidence:break-glass"]

# Role bindings, by project. The namespaces have to exist.
#   bakery:
#     namespaces: [bakery, bakery-eu]
#     roles:
#       approver: [{kind: Group, name: head-bakers}]
projects: {}

# Labels for every object and for the pods. Selectors do not use them, so an upgrade can change them.
commonLabels: {}

# One replica leads each domain; the others are standbys with warm caches.
replicas: 2
# error, warn, info, debug or trace, or any filter of RUST_LOG such as "info,konfidence_kube=debug".
logLevel: info
extraArgs: []
# Entries for `env`, `envFrom` and `volumeMounts` of the container, and for `volumes` of the pod.
extraEnv: []
extraEnvFrom: []
extraVolumeMounts: []
extraVolumes: []
# No memory limit, since the caches grow with the number of objects: see docs/performance.md.
resources:
  requests: {cpu: 50m, memory: 128Mi}
podLabels: {}
podAnnotations: {}
# On OpenShift, the ids 65532 are left out.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}

# The Konfidence API and its console: see docs/console/install.md. It shares the image, `logLevel` and the pod's settings
# from `podLabels` on, and of the values that begin with `extra` only HTTPS_PROXY, HTTP_PROXY and NO_PROXY in `extraEnv`.
api:
  enabled: false
  # The URL by which users reach it, such as https://konfidence.example.
  publicUrl: ""
  # Either a Secret of the type kubernetes.io/tls, or behindProxy if TLS ends at an ingress.
  tlsSecret: ""
  behindProxy: false
  # How it acts for users: constrained (Kubernetes 1.36), none (no actions), or unrestricted. See SECURITY.md.
  impersonation: constrained
  tokenAudience: konfidence
  sessionLifetime: 8h
  replicas: 2
  serviceAccountAnnotations: {}
  oidc:
    # Empty: no sign-in, and only bearer tokens work.
    issuer: ""
    clientId: ""
    # Secrets in the release's namespace, with the keys client-secret and ca.crt. Both are optional.
    clientSecret: ""
    caSecret: ""
    scopes: [email, profile]
    # Give these four the values that kube-apiserver has, so that one RoleBinding serves the console and kubectl.
    usernameClaim: sub
    usernamePrefix: ""
    groupsClaim: ""
    groupsPrefix: ""
    # How often a user's groups are confirmed. Empty: 2m. 0s: never.
    recheck: ""
    # The page after a sign-out, which has to be registered at the provider. Empty: the provider's own.
    postLogoutUrl: ""
  # Where vectors and records may be read, such as registry.example.com/{project}, besides
  # `domains.application.registry`. Empty: no differences are shown.
  registries: []
  # A Secret of the type kubernetes.io/dockerconfigjson in the release's namespace, with the logins for them.
  registrySecret: ""
  # A Secret in the release's namespace whose key ca.crt has the certificates of their private authorities.
  registryCaSecret: ""
  # Peers that may connect. Empty: all.
  from: []
  # What the NetworkPolicy opens for the issuer and the registries, besides DNS. Empty peers: all.
  egressPorts: [443]
  egressPeers: []
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 128Mi}

podDisruptionBudget:
  enabled: true

networkPolicy:
  enabled: true
  # Peers that may read metrics and health. Empty: all.
  metricsFrom: []
  # The only egress besides `registries`. Ports are those of the API server itself, behind the Service `kubernetes`. Empty peers: all.
  # The other clusters that projects in git observe count too.
  apiServerPorts: [443, 6443, 8443, 16443]
  apiServerPeers: []

monitoring:
  # These two need the definitions of the Prometheus operator.
  podMonitor: false
  alerts: false
  # A ConfigMap with the label that Grafana's sidecar looks for.
  dashboard: false
  # Labels for all three, such as the one by which your Prometheus selects.
  labels: {}
