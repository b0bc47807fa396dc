# docs/reference/chart.md describes each value.

image:
  registry: "" # for a repository that names none
  repository: localhost/walnut
  tag: "" # the chart's appVersion
  digest: "" # sha256:..., instead of the tag
  pullPolicy: IfNotPresent
  pullSecrets: []

# By default, the chart enables authentication, and mutual TLS on each port that has no certificate of yours. With `true`, the release has only
# what `tls` and `auth` ask for. If they ask for nothing, every pod can read and write all keys.
insecure: false

replicas: 3
clusterDomain: cluster.local

storage:
  size: 8Gi # three times the quota of 2 GiB, and room for the log
  className: "" # the cluster's default

prefixQuotas: {} # such as { /shop/: 100MiB, /registry/*/: 500MiB }; a key counts with its name, its value and 64 bytes

resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    cpu: "2"
    memory: 1Gi

# The Service for clients.
service:
  type: ClusterIP
  port: 2379
  nodePort: 0 # Kubernetes chooses one
  clusterIP: ""
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  labels: {}
  annotations: {}

podDisruptionBudget:
  enabled: true

# Keeps other pods from the peer port, but may open ports that your own policies close. `auto` adds the policy only if `clients` is set.
# These defaults are comments, because Helm would otherwise hide from the chart that a later file has emptied the section.
# networkPolicy:
#   enabled: auto
#   clients: [] # who may reach the client port, as in `from` of a NetworkPolicy; everybody if empty

tls:
  mutual: auto # TLS with client certificates, from authorities that the chart generates; `true` also applies with `insecure`
  authoritiesSecretName: "" # the same, from a Secret with peer-ca.pem, peer-ca-key.pem, client-ca.pem and client-ca-key.pem
  extraHosts: []
  # Instead, each kind takes either a Secret with tls.crt, tls.key and ca.crt, or an issuer of cert-manager.
  client:
    secretName: ""
    issuerRef: {}
    clientCertAuth: false
  peer:
    secretName: ""
    issuerRef: {}

auth:
  rootPasswordSecretName: "" # a Secret with the key `password`, instead of the generated one
  jwt:
    secretName: "" # a Secret with the key `private-key`
    signMethod: RS256
    ttl: 10m

backup:
  url: ""
  credentialsSecretName: ""
  # A backup needs one of these two.
  recipients: [] # public keys of age, or [none] for a backup that is not encrypted
  identitySecretName: "" # a Secret with the key `identity`, from age-keygen
  retention: 7d
  rehearsalInterval: "" # the server's default, 24h

# Members without data wait for `walnut autopilot restore`, and never bootstrap an empty cluster.
awaitRestore: false

# Lets one upgrade, the one that gets this revision, restart the pods although one is down. The error of a rejected upgrade has the number.
allowDownPodsInRevision: 0

# The protections that an upgrade may remove, such as [backup]. The error of a rejected upgrade has their names.
allowLossOf: []

podMonitor:
  enabled: false
  interval: 30s
  labels: {}

alerts:
  enabled: false
  labels: {}
  docsUrl: "" # where the folder docs is published, for the links of the alerts

dashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"

# To take over the StatefulSet of another chart: docs/operate/from-bitnami.md.
fullnameOverride: ""
selectorLabels: {}

# For a dependency of another chart: docs/reference/chart.md#as-a-dependency.
nameOverride: ""
otherStatefulSets: []

antiAffinity: preferred
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""
commonLabels: {}
podLabels: {}
podAnnotations: {}

podSecurityContext:
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
openShift: auto # leaves these three IDs to OpenShift

extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
