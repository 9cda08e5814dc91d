# A minimal three-member holt cluster, without logins, TLS or backups. The chart in docs/operations/kubernetes.md has those.
# Set the image below, create the peer secret, apply this file, and initialize the new cluster:
#   kubectl create secret generic holt --from-literal=peer="$(head -c 24 /dev/urandom | base64)"
#   kubectl apply -f docs/kubernetes.yaml
#   kubectl rollout status statefulset/holt && kubectl exec holt-0 -- /holt cluster init
apiVersion: v1
kind: Service
metadata: {name: holt}
spec:
  # Members must be able to resolve each other's pod names before they are ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: holt}
  ports:
    - {name: http, port: 7070}
    - {name: raft, port: 7071}
---
# Clients connect to http://holt-client:7070, which routes to any ready member.
apiVersion: v1
kind: Service
metadata: {name: holt-client}
spec:
  selector: {app: holt}
  ports: [{name: http, port: 7070}]
---
# Draining nodes evicts only one member at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: holt}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: holt}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: holt}
spec:
  serviceName: holt
  replicas: 3
  # A member is ready only when a quorum is running, so the pods must start in parallel.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: holt}}
  template:
    metadata: {labels: {app: holt}}
    spec:
      # Shutdown takes up to 3 s to transfer leadership, 15 s to finish requests, and 8 s to close storage.
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      securityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: holt}}}
      containers:
        - name: holt
          image: holt
          env:
            - {name: HOLT_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - name: HOLT_CLUSTER
              value: holt-0=holt-0.holt:7071=http://holt-0.holt:7070,holt-1=holt-1.holt:7071=http://holt-1.holt:7070,holt-2=holt-2.holt:7071=http://holt-2.holt:7070
            - {name: HOLT_RAFT_ADDR, value: "0.0.0.0:7071"}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - name: HOLT_ALLOWED_HOSTS
              value: holt-client,holt-client.$(NAMESPACE),holt-client.$(NAMESPACE).svc,holt-client.$(NAMESPACE).svc.cluster.local
            - {name: HOLT_PEER_SECRET, valueFrom: {secretKeyRef: {name: holt, key: peer}}}
          ports:
            - {name: http, containerPort: 7070}
            - {name: raft, containerPort: 7071}
          livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
