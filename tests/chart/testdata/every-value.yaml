# Values that the tests combine with values-production.yaml, so that every branch of the templates is rendered.
image: {tag: v1.2.3, pullSecrets: [registry]}
observers: 2
clusterDomain: k8s.example
extraHosts: [holt.example.com, 192.0.2.7]
settings:
  HOLT_QUOTA_BYTES: 100000000
  HOLT_HISTORY_BYTES: 0
  HOLT_UI_READ_ONLY: false
  HOLT_UI_BANNER: "red:$(HOLT_NAME) costs $$5"
  HOLT_SASL_SUPERUSERS: kafka
persistence: {storageClass: fast, annotations: {a: b}}
auth:
  superuser: admin
  sasl: {existingSecret: jaas}
tls: {clientCertificates: true}
access:
  prune: true
  file:
    users:
      ann: {groups: [superusers]}
    policies:
      /pay: ["group:k8s:pay:cdrwa"]
    quotas:
      /pay: {count: 10000000, bytes: 64MiB, hard: true}
backup:
  location: s3://bucket/holt
  every: 1d
  keep: 7
  recipients: [age1s5sz96z8xzpvaduyam0jesxft3ef0nuj35z9pwv4dzcxe3w3kedqzq8hm7]
  endpoint: https://s3.example
  region: eu-west-1
  existingSecret: s3
metrics: {labels: {release: prometheus, team: monitoring}}
networkPolicy:
  clients: [{namespaceSelector: {matchLabels: {team: pay}}}]
  egress: [{ports: [{port: 443}]}]
service:
  type: LoadBalancer
  ports: {http: 443, zookeeper: 2281}
  annotations: {a: b}
  loadBalancerSourceRanges: [192.0.2.0/24]
spread: {zones: required}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: system-cluster-critical
serviceAccount: {annotations: {a: b}}
hooks: {podLabels: {a: b}, podAnnotations: {a: b}}
podLabels: {a: b}
podAnnotations: {a: b}
commonLabels: {team: platform}
extraEnv: [{name: GOMAXPROCS, value: "2"}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
