apiVersion: v1
kind: Service
metadata:
  {{- include "holt.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "holt.memberSelector" . | nindent 4 }}
  ports:
    - {name: http, port: {{ int .Values.service.ports.http }}, targetPort: http, appProtocol: tcp}
    - {name: zookeeper, port: {{ int .Values.service.ports.zookeeper }}, targetPort: zookeeper, appProtocol: tcp}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "holt.metadata" (list . "-headless" (dict "holt/service" "headless")) | nindent 2 }}
spec:
  clusterIP: None
  # Members must be able to resolve each other's names before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "holt.memberSelector" . | nindent 4 }}
  ports:
    - {name: http, port: 7070, targetPort: http, appProtocol: tcp}
    - {name: raft, port: 7071, targetPort: raft, appProtocol: tcp}
    - {name: zookeeper, port: 2181, targetPort: zookeeper, appProtocol: tcp}
