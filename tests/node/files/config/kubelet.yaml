apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# The node has no cgroups, so it enforces no resource limits and evicts nothing.
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
localStorageCapacityIsolation: false
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
serializeImagePulls: false
clusterDNS: [10.99.0.1]
clusterDomain: cluster.local
resolvConf: ""
tlsCertFile: NODE/tls.crt
tlsPrivateKeyFile: NODE/tls.key
authentication: {x509: {clientCAFile: NODE/ca.crt}}
authorization: {mode: AlwaysAllow}
