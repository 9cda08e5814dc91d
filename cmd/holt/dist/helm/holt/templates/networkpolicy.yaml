{{- if .Values.networkPolicy.enabled }}
# The policy also selects the hooks, so that they can reach the members in a namespace that denies egress by default.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "holt.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "holt.releaseSelector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 7071}]
      from:
        - podSelector:
            matchLabels:
              {{- include "holt.memberSelector" . | nindent 14 }}
    - ports: [{port: 7070}]
      from:
        - podSelector:
            matchLabels:
              {{- include "holt.releaseSelector" . | nindent 14 }}
        {{- if and .Values.metrics.enabled .Values.networkPolicy.scrapers }}
        {{- toYaml .Values.networkPolicy.scrapers | nindent 8 }}
        {{- end }}
    {{- /* A rule with an empty list of peers would admit everything. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 7070}, {port: 2181}]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - ports: [{port: 7070}, {port: 7071}]
      to:
        - podSelector:
            matchLabels:
              {{- include "holt.memberSelector" . | nindent 14 }}
    {{- with .Values.networkPolicy.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
