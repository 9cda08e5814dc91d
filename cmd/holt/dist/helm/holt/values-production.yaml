# Values that follow the production checklist in docs/operations/production.md#checklist. They require three nodes,
# cert-manager and the Prometheus Operator. Set your image and storage class, and the two values that are marked below.

resources:
  requests:
    cpu: "1"
    memory: 4Gi
  limits:
    memory: 4Gi

persistence:
  size: 50Gi

spread:
  nodes: required

settings:
  HOLT_LOG_FORMAT: json
  HOLT_AUDIT_LOG: "-"
  HOLT_MONITOR_GROUP: monitors
  HOLT_BACKUP_GROUP: backups

auth:
  requireLogin: true
  serviceAccounts:
    enabled: true

tls:
  certManager:
    enabled: true

access:
  file:
    policies:
      /: ["group:superusers:cdrwa"]
      # Set this: add a policy for each application. This one is for the service accounts of the namespace "pay".
      # /pay: ["group:k8s:pay:cdrwa"]

backup:
  # Set this to s3://BUCKET/PREFIX, so that the backups survive the loss of the volumes.
  location: volume

metrics:
  enabled: true

networkPolicy:
  enabled: true
