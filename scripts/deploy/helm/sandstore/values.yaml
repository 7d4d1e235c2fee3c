# docs/operations/kubernetes.md is the manual. values.schema.json rejects any key that is not listed here.

# For `condition: sandstore.enabled` in a parent chart. This chart does not read it.
enabled: true

image:
  registry: ""  # Replaces the registry in `repository`. global.imageRegistry takes precedence.
  repository: sandstore
  tag: local
  digest: ""  # sha256:..., used instead of the tag.
  pullPolicy: IfNotPresent
  pullSecrets: []  # Names of Secrets.
imagePullSecrets: []  # More of them, as names or as {name: NAME}.

# Prefix of all object names, at most 39 characters. Empty: derived from the release name. Fixed at installation.
fullnameOverride: ""
# Replaces "sandstore" in the derived names and in the label app.kubernetes.io/name. Fixed at installation.
nameOverride: ""
clusterDomain: cluster.local

# For every object. The labels also go on the pods.
commonLabels: {}
commonAnnotations: {}

serviceAccount:
  create: false
  name: ""  # Empty: the name prefix if it is created, else the namespace's default account.
  annotations: {}
  automount: false  # Sandstore itself needs no token.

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

# Additions to the nodes' pods, as in a pod's `env`, `envFrom`, `volumes` and so on. Jobs do not get them.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
extraInitContainers: []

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
  # Instead of a CA: a Secret with one certificate for all pods (tls.crt, tls.key) and its CA (ca.crt), which must
  # also be for this cluster alone.
  certificateSecret: ""
  # Validity of a pod's certificate, which is issued whenever the pod starts.
  days: 825
  # A sidecar renews that certificate, and follows a replaced CA. It needs an image of 0.4 or later.
  # auto: true, except that a running release without the sidecar gets it with its next image.
  renew: auto
  # After the CA is replaced, nodes are valid under both CAs for this long, and accept both for twice as long.
  overlap: 10m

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
    memory: 2Gi  # The node derives all its memory budgets from this limit.

# Of the init containers, the sidecar, hooks, backups and the test.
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
  labels: {}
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
  # For moving the data off the pods that go, such as 1h. Empty: wait as long as data moves. Give helm a --timeout that
  # is as long.
  timeout: ""

backup:
  enabled: false
  schedule: "0 2 * * *"
  keep: 14
  keepDaily: 2  # Also keep every backup of the last two days, and the last backup of this many days,
  keepWeekly: 0  # weeks
  keepMonthly: 0  # and months.
  readPercent: 0  # The share of the stored data to verify after each backup.
  timeoutHours: 0  # For a run with its three retries; the next run resumes it. 0: no limit.
  # A bucket at another service, instead of a claim.
  s3: {}
  #   bucket: vault
  #   endpoint: https://s3.example.com
  #   region: eu-west-1  # Optional.
  #   existingSecret: vault-keys  # Its keys become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, https_proxy.
  existingClaim: ""  # Empty: create a claim, which uninstalling keeps.
  size: 20Gi
  storageClass: ""
  directory: ""  # On the claim or in the bucket. Empty: the name prefix, followed by -encrypted with encryption.

# Restores a backup at the end of `helm install`. Upgrades ignore it.
restore:
  claim: ""  # Empty, and no s3: no restore.
  s3: {}  # As backup.s3.
  directory: ""
  backup: ""  # The ID. Empty: the newest.
  encryptionSecret: ""  # For an encrypted backup: the Secret with its encryption-key.

# Helm's shared values, when this chart is a dependency. It reads imageRegistry and imagePullSecrets.
global: {}
