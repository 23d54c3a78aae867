# Values of the chart: the three domains from a push to traffic, and the login with which the deployer reads vectors.
domains:
  assembly: {enabled: true}
  delivery: {enabled: true}
  deployer: {enabled: true}
image:
  pullSecrets: [{name: registry-login}]
extraEnv:
- {name: KONFIDENCE_REGISTRY_CONFIG, value: /login/.dockerconfigjson}
- {name: KONFIDENCE_REGISTRY_CA_FILE, value: /authority/ca.crt}
extraVolumes:
- {name: login, secret: {secretName: registry-login}}
- {name: authority, secret: {secretName: registry-ca}}
extraVolumeMounts:
- {name: login, mountPath: /login, readOnly: true}
- {name: authority, mountPath: /authority, readOnly: true}
