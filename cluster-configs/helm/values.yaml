# docs/deploy/kubernetes.md explains installation, upgrades, scaling and credentials.

image:
  # Required: the image that you built from the Dockerfile.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: ""
imagePullSecrets: []

# Members of the store, from 3 to 9. Change it with helm upgrade, not with kubectl scale.
replicaCount: 3

# Holds the feature level, so that an upgrade can be rolled back: 12 keeps 0.13.0 possible. Set it in
# the same upgrade as the new image. 0 lifts the cap, which finalizes the upgrade.
maxFeatureLevel: 0

# OnDelete restarts no store pod, so that you can replace a broken pod before the healthy ones.
updateStrategy: RollingUpdate

# The name of the StatefulSet, and the prefix of all other names. It cannot change later.
fullnameOverride: ""
clusterDomain: cluster.local
commonLabels: {}

auth:
  # A Secret with the keys password and cluster-secret. If empty, the chart generates one, which
  # needs access to the cluster. Always set it with helm template or Argo CD.
  # The optional key lists-secret encrypts shared mail logins and DKIM keys. Backups do not
  # contain it, so keep a copy.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. Renewed certificates load
  # without a restart. Port 6379 and the dashboard then require TLS.
  # The certificate needs the names that your clients use, and:
  #   *.NAME-members.NAMESPACE.svc.cluster.local
  #   *.NAME.NAMESPACE.svc.cluster.local
  existingSecret: ""
  # Require client certificates on port 6379. The chart's own pods present the certificate above,
  # which must then allow client authentication.
  authClients: false

# These values cannot change later. To grow a volume, edit its PersistentVolumeClaim.
persistence:
  size: 10Gi
  storageClass: ""

# NAME-redis, the single address for clients.
service:
  type: ClusterIP
  annotations: {}

backup:
  # s3://bucket/prefix or gs://bucket/prefix turns on scheduled backups.
  to: ""
  interval: 24h
  keep: 7
  # Public keys (age1...) to which backups are encrypted: see helios-cli backup keygen. Keep the
  # private key outside the cluster, and a copy of it elsewhere.
  recipients: []
  region: ""
  # For s3://: the URL of an object store other than Amazon S3.
  endpoint: ""
  # metadata uses GKE's workload identity, or the EC2 node's instance profile, and needs no Secret.
  # EKS Pod Identity and IAM roles for service accounts need only serviceAccount.
  credentials: environment
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or for gs:// with GS_ACCESS_KEY_ID
  # and GS_SECRET_ACCESS_KEY.
  existingSecret: ""
  # For gs://: a Secret whose key google.json is the key file of a service account.
  googleKeySecret: ""

# Starts a new installation from a backup, with the credentials above. Existing volumes are never
# overwritten: the first pod restores only once all other pods report that they are empty.
# Remove these values afterwards.
restore:
  # s3://bucket/prefix or gs://bucket/prefix
  from: ""
  # A time such as "2026-01-31T12:00:00Z". The default is the latest state.
  at: ""
  # Restores even if newer backups are unusable, or the log ends before restore.at.
  acceptOlder: false
  # For encrypted backups: a Secret whose key backup.key has the private key. Only the restore
  # container reads it. Delete the Secret after the restore.
  identitySecret: ""

# The dashboard and the HTTP API, at NAME-dashboard:8443.
dashboard:
  enabled: false

# These resources need the Prometheus Operator.
metrics:
  podMonitor:
    enabled: false
    interval: 15s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}

# Restricts incoming traffic. The lists hold NetworkPolicy peers; an empty list admits nobody else.
networkPolicy:
  enabled: false
  # Who may use the store and the dashboard. The default is this namespace.
  clients:
    - podSelector: {}
  # Who may read the metrics. The default is every namespace.
  monitoring:
    - namespaceSelector: {}

# Any other setting, as in the store's YAML file: see docs/reference/configuration.md.
# A change restarts the members one at a time.
config:
  atlas:
    # NAME-redis also routes to followers, and some clients refuse to write to a replica.
    # Turn this off for Sentinel and Cluster clients.
    report_primary: true

# Before an upgrade, Jobs check config and mail.config. They mount the pods' Secrets and extra
# volumes. Skip the check if the same helm upgrade creates one of these, or if only the pods can
# mount it. Under Argo CD, a missing Secret or ConfigMap skips the check automatically.
skipConfigCheck: false

# The Jobs that change the membership.
membership:
  # How long to wait for new members to start and catch up. Keep it below helm's --timeout.
  timeout: 4m
  # For all Jobs. For example, to keep a service mesh from injecting a sidecar that never exits.
  podAnnotations: {}
  # For all Jobs. If empty, they request 50m of CPU and 128Mi, with limits of 500m and 256Mi.
  resources: {}

# The service account of the store's pods.
serviceAccount:
  create: false
  name: ""
  annotations: {}

# For all pods. The defaults satisfy the restricted Pod Security Standard.
# OpenShift assigns the IDs itself: set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# hard: every member needs its own node. soft: members may share a node, for testing.
podAntiAffinity: hard
# A podAntiAffinity here replaces the rule above.
affinity: {}
# If empty, members are spread over zones where possible.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}
terminationGracePeriodSeconds: 30
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

mail:
  enabled: false
  replicaCount: 2
  # Any setting, as in a mail node's YAML file: see docs/reference/mail-configuration.md.
  # smtp.mynetworks is empty here, because a service mesh makes every client look local.
  # Nobody may relay until you set logins or smtp.mynetworks.
  # smtp.auth.users also needs smtp.auth.senders.
  config: {}
  # relay is port 25. submission (587), submissions (465) and api (2580, the sending API) need logins and TLS.
  # If an ingress ends TLS for the API, list its addresses in config.smtp.api.proxies.
  ports: [relay]
  tls:
    # A Secret with tls.crt and tls.key, for SMTP and API clients.
    existingSecret: ""
  service:
    type: ClusterIP
    annotations: {}
  affinity: {}
  # If empty, mail nodes are spread over nodes and zones where possible.
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 1Gi}
  # At least 5 seconds more than smtp.drain_timeout plus next_hop.drain_timeout.
  terminationGracePeriodSeconds: 75
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
