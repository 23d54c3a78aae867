# What the generator composes objects from. A field of `values` gets one of its values or none, and a field of `lists` some of its
# entries, in any order. `later` has values that only an edit brings, because they are invalid or special.
- path: apis/apps/v1 deployments
  weight: 4
  base: {apiVersion: apps/v1, kind: Deployment, spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: "a:1"}]}}}}
  values:
    /spec/replicas: [0, 2, 3, null]
    /spec/strategy: [{type: Recreate}, {type: RollingUpdate}, {rollingUpdate: {maxSurge: 2}}, {}]
    /spec/template/metadata/annotations: [{a: "1"}, {b: "2"}, {}, null]
    /spec/template/spec/serviceAccountName: [one, two]
    /spec/template/spec/nodeSelector: [{a: "1"}, {a: "2", b: "1"}]
    /spec/template/spec/containers/0/readinessProbe: [{httpGet: {port: 80}}, {tcpSocket: {port: 80}, periodSeconds: 3}, {exec: {command: [a]}}]
    /spec/template/spec/containers/0/resources: [{limits: {memory: 1024Mi, cpu: 0.5}}, {requests: {memory: 2Gi}}, {}]
  lists:
    /spec/template/spec/containers/0/env: [{name: A, value: "1"}, {name: A, valueFrom: {fieldRef: {fieldPath: metadata.name}}}, {name: B, value: "1"}, {name: B, value: "2"}, {name: C, value: ""}, {name: D, value: null}]
    /spec/template/spec/containers/0/ports: [{containerPort: 443, name: tls}, {containerPort: 443, protocol: UDP, name: quic}, {containerPort: 80, name: http}, {containerPort: 81}]
    /spec/template/spec/containers/0/args: [a, b, c]
    /spec/template/spec/volumes: [{name: v, emptyDir: {}}, {name: w, configMap: {name: a}}]
    /spec/template/spec/initContainers: [{name: i, image: "i:1"}, {name: j, image: "j:1", env: [{name: A, value: "1"}]}]
    /spec/template/spec/tolerations: [{key: a, operator: Exists}, {key: b, operator: Exists}]
    /spec/template/spec/hostAliases: [{ip: 10.0.0.1, hostnames: [a]}, {ip: 10.0.0.1, hostnames: [b]}, {ip: 10.0.0.2, hostnames: [c]}]
  later:
    /spec/template/spec/containers/0/image: ["a:2"]
    /spec/template/spec/volumes: [[{name: v, secret: {secretName: a}}], [{name: w}]]
    /spec/template/spec/containers/0/volumeMounts: [[{name: v, mountPath: /v}]]
    /spec/template/spec/unknown: [1]
    /spec/template/spec/imagePullSecrets: [[{}], [{name: a}]]
    /spec/selector: [{matchExpressions: [{key: app, operator: Exists}]}]
- path: api/v1 services
  weight: 2
  base: {apiVersion: v1, kind: Service, spec: {ports: [{name: base, port: 1}]}}
  values:
    /spec/type: [ClusterIP, NodePort, LoadBalancer]
    /spec/selector: [{app: a}, {app: b, tier: c}]
    /spec/sessionAffinity: [ClientIP, None]
  lists:
    /spec/ports: [{name: tls, port: 443}, {name: quic, port: 443, protocol: UDP}, {name: http, port: 80, targetPort: http}, {name: more, port: 81, protocol: TCP}]
  later:
    /spec/clusterIP: [None, ""]
    /spec/ports: [[{name: http, port: 8080}], [{port: 80}]]
- path: api/v1 configmaps
  base: {apiVersion: v1, kind: ConfigMap}
  values:
    /data: [{a: "1"}, {a: "2", b: "1"}, {b: null}, {}]
    /immutable: [false, true]
    /metadata/annotations:
    - {helm.sh/hook: pre-install}
    - {helm.sh/hook: "pre-install,pre-upgrade"}
    - {helm.sh/hook: post-upgrade}
    - {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded}
    - {helm.sh/hook: "post-install,post-upgrade", helm.sh/hook-delete-policy: hook-failed}
    - {helm.sh/hook: post-upgrade, helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}
    - {helm.sh/hook: pre-upgrade, helm.sh/resource-policy: keep}
  later:
    /data: [{a: 1}]
- path: api/v1 secrets
  base: {apiVersion: v1, kind: Secret}
  values:
    /stringData: [{a: "1"}, {a: "2", b: "1"}]
    /data: [{a: eA==}, {c: eA==}]
  later:
    /type: [Opaque, test.example/own]
    /data: [{a: "not base64"}]
- path: api/v1 persistentvolumeclaims
  base: {apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  values:
    /spec/storageClassName: [slow, fast]
  later:
    /spec/resources: [{requests: {storage: 1024Mi}}, {requests: {storage: 2Gi}}]
- path: apis/apps/v1 statefulsets
  base: {apiVersion: apps/v1, kind: StatefulSet, spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: "a:1"}]}}}}
  values:
    /spec/replicas: [3, 5]
    /spec/serviceName: [a]
    /spec/updateStrategy: [{type: OnDelete}, {rollingUpdate: {partition: 1}}]
    /spec/volumeClaimTemplates: [[{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]]
- path: apis/policy/v1 poddisruptionbudgets
  base: {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {}}
  values:
    /spec/selector: [{matchLabels: {a: "1"}}, {matchLabels: {b: "1"}}, {}]
    /spec/minAvailable: [1, 50%]
  later:
    /spec/maxUnavailable: [1]
- path: apis/test.example/v1 ovens
  weight: 2
  base: {apiVersion: test.example/v1, kind: Oven, spec: {}}
  values:
    /spec/heat: [200, 250]
    /spec/notes: [{a: "1"}, {a: "2", b: "1"}, {}]
    /spec/model: [a, a, b]
  lists:
    /spec/racks: [a, b, c]
  later:
    /spec/heat: [400, null]
    /spec/unknown: [1]
