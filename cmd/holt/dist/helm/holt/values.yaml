# Only image.repository is required. The manual page is docs/operations/kubernetes.md.

image:
  # The image without a tag, such as registry.example.com/holt.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  # A digest such as sha256:..., which overrides the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with registry credentials.
  pullSecrets: []

# The number of voters: 1, 3, 5, 7 or 9. Change it only with "helm upgrade", whose hook adds and removes the members.
replicas: 3
# The number of observers, which serve clients but do not vote. At most 9.
observers: 0

# Variables from docs/reference/configuration.md, such as HOLT_LOG_LEVEL: debug. A change restarts the members one at a time.
# Add HOLT_AWAIT_DATA: true when a new release is to receive a backup or the data of ZooKeeper.
settings:
  HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX: 40s

# holt reads the memory limit from its cgroup, and limits the tree to a quarter of it. Observers get the same resources,
# because every member holds the whole tree.
resources:
  requests:
    cpu: 250m
    memory: 512Mi
  limits:
    memory: 2Gi

# Kubernetes does not allow these values to change after the installation.
persistence:
  # If false, a member's data is deleted with its pod. Use that only for tests.
  enabled: true
  # The default is the cluster's default class. Every write waits for the disk, so choose a fast one.
  storageClass: ""
  size: 10Gi
  annotations: {}

auth:
  # Reject anonymous clients on both ports.
  requireLogin: false
  # The name of the superuser.
  superuser: root
  # A Secret to use instead of the generated one, with the keys peer-secret and superuser-password. If both requireLogin
  # and metrics.enabled are set, it also needs metrics-password, and a users file with the user prometheus in the key
  # users. Tools that only render the chart, such as Argo CD, must set this value.
  existingSecret: ""
  serviceAccounts:
    # Accept the projected tokens of this Kubernetes cluster's service accounts as logins. The account NAME in NAMESPACE
    # is user:k8s:system:serviceaccount:NAMESPACE:NAME, and belongs to group:k8s:NAMESPACE.
    enabled: false
    # The audience for which clients request their tokens.
    audience: holt
  # Further issuers of JWTs, in the form of docs/reference/jwt.md#the-issuers-file.
  jwtIssuers: []
  sasl:
    # A Secret with a JAAS file in the key jaas.conf, which enables SASL on the ZooKeeper port. Its other keys, such as
    # a keytab, appear in /etc/holt/sasl.
    existingSecret: ""

# Either existingSecret or certManager.enabled turns on TLS for both client ports and between the members.
tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt. docs/operations/kubernetes.md#tls lists the names that the certificate needs.
  existingSecret: ""
  certManager:
    enabled: false
    # An issuer that provides ca.crt, such as {kind: ClusterIssuer, name: internal}. The default is a CA for this release.
    issuerRef: {}
  # Accept client certificates that ca.crt has signed as logins.
  clientCertificates: false
  # Also accept plaintext. A running cluster needs this step to turn TLS on or off.
  allowPlaintext: false

access:
  # The users, policies and quotas, as in docs/operations/access-file.md. A hook applies them after each installation, upgrade and
  # rollback. Write them here as YAML, or pass --set-file access.file=FILE.
  file:
  # Also remove the users, policies and quotas that the file does not list.
  prune: false

backup:
  # s3://BUCKET/PREFIX turns on scheduled backups. The word "volume" keeps them on each member's own volume instead,
  # which protects against mistakes, but not against the loss of the volumes.
  location: ""
  every: 1h
  keep: 24
  # The public age keys to which backups are encrypted.
  recipients: []
  # The URL of an S3-compatible service other than Amazon S3.
  endpoint: ""
  region: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Omit it if the service account has a role.
  existingSecret: ""

metrics:
  # Create a ServiceMonitor, the alert rules and the dashboard. This requires the Prometheus Operator.
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects ServiceMonitors and PrometheusRules, such as {release: prometheus}.
  labels: {}
  # The rules and the dashboard cover all holt clusters, so only one release needs to install them.
  rules: true
  dashboard: true
  # The labels by which Grafana's sidecar finds the dashboard.
  dashboardLabels:
    grafana_dashboard: "1"

networkPolicy:
  # Close the Raft port to everything except the members, and the client ports to everything not listed below.
  enabled: false
  # The NetworkPolicy peers that may use the client ports. The default is every pod in the namespace.
  clients:
    - podSelector: {}
  # The peers that may use the HTTP port if metrics.enabled is set.
  scrapers:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
      podSelector:
        matchLabels:
          app.kubernetes.io/name: prometheus
  # Egress rules in addition to those for DNS and the members. The default allows everything, because the addresses of
  # the backup bucket and the API server are not known.
  egress:
    - {}

# The Service for clients, which routes to the ready members.
service:
  type: ClusterIP
  ports:
    http: 7070
    zookeeper: 2181
  annotations: {}
  loadBalancerSourceRanges: []
# Further host names or IPv4 addresses that clients use, such as those of an Ingress or a load balancer. They are added to
# HOLT_ALLOWED_HOSTS and to the certificate from cert-manager.
extraHosts: []
# The members store their addresses, so set this before the installation.
clusterDomain: cluster.local

# Whether the voters should ("preferred") or must ("required") run on different nodes and spread evenly over the zones.
spread:
  nodes: preferred
  zones: preferred
# A podAntiAffinity replaces spread.nodes, and topologySpreadConstraints replace spread.zones.
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""

podDisruptionBudget:
  # Let Kubernetes evict only one voter at a time.
  enabled: true

# A member gets 30 minutes to load its tree.
startupProbe:
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 900
livenessProbe:
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  # DNS caches need time to learn a pod's new address, and older Kubernetes releases ignore minReadySeconds here.
  initialDelaySeconds: 10
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 3

# Both contexts also apply to the hooks. A field that is "" is omitted, so on OpenShift set runAsUser, runAsGroup and
# fsGroup to "". Unlike null, that also works in the values.yaml of a parent chart.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

serviceAccount:
  create: true
  # The default is the name of the StatefulSet, or "default" if create is false.
  name: ""
  annotations: {}

# The pods that initialize and resize the cluster, apply the access file and run "helm test".
hooks:
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
    limits:
      memory: 256Mi
  podLabels: {}
  podAnnotations: {}

# Additions to the members' pods.
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Labels for all objects.
commonLabels: {}
nameOverride: ""
# The name of the StatefulSet and of the Service for clients. The default is RELEASE-holt, or RELEASE if that contains "holt".
fullnameOverride: ""
