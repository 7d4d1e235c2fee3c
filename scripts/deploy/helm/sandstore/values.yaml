# docs/operations/kubernetes.md is the manual. values.schema.json rejects any key that is not listed here.

image:
  repository: sandstore
  tag: local
  pullPolicy: IfNotPresent
  pullSecrets: []  # Names of Secrets.

# Prefix of all object names, at most 39 characters. Empty: derived from the release name. Fixed at installation.
fullnameOverride: ""
clusterDomain: cluster.local

# The number of identical nodes. Three survive the loss of one.
replicas: 3

# Separate masters, data nodes and coordination nodes instead of `replicas`. `enabled` is fixed at installation.
# A role may also set config, persistence, resources, nodeSelector, tolerations and affinity, which are merged
# with the values of the same names below.
roles:
  enabled: false
  master:
    replicas: 3
  data:
    replicas: 3
  coordination:
    replicas: 2
    persistence:
      size: 1Gi

# Flags of `sandstore node`, without the dashes. They take precedence over the chart's own settings.
config:
  election-timeout: 1000
  heartbeat-interval: 100

# Further environment variables of the nodes, as in a container's `env`.
extraEnv: []

s3:
  enabled: true
etcdApi:
  enabled: true
search:
  enabled: true

auth:
  # A Secret with the keys cluster-key, root-access-key and root-secret-key. Empty: generate one.
  existingSecret: ""

tls:
  enabled: false
  # `optional` also accepts plaintext. A running cluster passes through it to turn TLS on or off.
  mode: required
  # A Secret with the certificate (tls.crt) and key (tls.key) of a CA for this cluster alone. Empty: generate one.
  existingSecret: ""
  # Validity of a pod's certificate, which is issued whenever the pod starts.
  days: 825

# Encryption at rest, of the nodes' volumes and of backups. It cannot be turned off again.
encryption:
  enabled: false
  # A Secret with the key encryption-key. Empty: generate one.
  existingSecret: ""
  # For key rotation: the Secret with the previous encryption-key.
  formerSecret: ""

# Further DNS names by which clients reach the cluster. Those of the Services and the Ingress are known already.
extraHosts: []

# Each node's volume claim. Kubernetes does not allow size and storageClass to change after installation.
persistence:
  size: 10Gi
  storageClass: ""  # Empty: the default class.
  whenScaled: Retain  # Delete: scaling down deletes the claims of the removed pods.
  whenDeleted: Retain  # Delete: uninstalling deletes all data.

resources:
  requests:
    cpu: 100m
    memory: 512Mi
  limits:
    memory: 2Gi

# Of the init containers, hooks, backups and the test.
jobResources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 1Gi

# These two meet the restricted Pod Security profile.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Spreading of each role's pods. ScheduleAnyway prefers it; DoNotSchedule requires it.
spread:
  nodes: ScheduleAnyway
  zones: ScheduleAnyway
# The pod label that holds a node's zone, for replica placement. Empty, or a label that the pod lacks: no zone.
zoneLabel: topology.kubernetes.io/zone

nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
terminationGracePeriodSeconds: 90

podDisruptionBudget:
  enabled: true

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  enabled: false
  # NetworkPolicy peers that may reach the nodes, besides the release's own pods. The default is the same namespace.
  from:
    - podSelector: {}

serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  # A host name for each API to publish.
  hosts:
    s3: ""
    search: ""
    etcdApi: ""
    console: ""
  tlsSecret: ""  # The Secret with the Ingress's certificate for these hosts.

scaleDown:
  # The hooks that drain pods before a scale-down. They need a running cluster, so turn them off for Argo CD's first
  # sync and for `helm template | kubectl apply`.
  enabled: true
  timeout: 1h  # For moving the data off the pods that go. Give helm a --timeout that is as long.

backup:
  enabled: false
  schedule: "0 2 * * *"
  keep: 14
  existingClaim: ""  # Empty: create a claim, which uninstalling keeps.
  size: 20Gi
  storageClass: ""
  directory: ""  # On the claim. Empty: the name prefix, followed by -encrypted with encryption.

# Restores a backup at the end of `helm install`. Upgrades ignore it.
restore:
  claim: ""  # Empty: no restore.
  directory: ""
  backup: ""  # The ID. Empty: the newest.
  encryptionSecret: ""  # For an encrypted backup: the Secret with its encryption-key.

# Helm's shared values, when this chart is a dependency.
global: {}
