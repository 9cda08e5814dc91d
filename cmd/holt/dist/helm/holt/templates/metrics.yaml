{{- if .Values.metrics.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "holt.metadata" (list . "" .Values.metrics.labels) | nindent 2 }}
spec:
  # The headless Service lists each member once, even if it is not ready.
  selector:
    matchLabels:
      {{- include "holt.releaseSelector" . | nindent 6 }}
      holt/service: headless
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.metrics.interval }}
      scheme: {{ include "holt.scheme" . }}
      {{- if eq (include "holt.scheme" .) "https" }}
      tlsConfig:
        serverName: {{ include "holt.serviceHost" . }}
        ca:
          secret:
            name: {{ include "holt.tlsSecretName" . | quote }}
            key: ca.crt
      {{- end }}
      {{- if include "holt.scraperLogsIn" . }}
      basicAuth:
        username:
          name: {{ include "holt.fullname" . }}-scraper
          key: username
        password:
          name: {{ include "holt.secretName" . | quote }}
          key: metrics-password
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ include "holt.fullname" . | quote }}}
        # The alert rules do not count the members of such a job towards the quorum.
        - {action: replace, targetLabel: job, replacement: {{ include "holt.fullname" . }}-observers, sourceLabels: [__meta_kubernetes_pod_label_holt_role], regex: observer}
        # The name of a pod survives a restart, but its address does not.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- if include "holt.scraperLogsIn" . }}
---
# A ServiceMonitor can take a user name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  {{- include "holt.metadata" (list . "-scraper") | nindent 2 }}
data:
  username: {{ b64enc "prometheus" }}
{{- end }}
{{- if .Values.metrics.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "holt.metadata" (list . "" .Values.metrics.labels) | nindent 2 }}
spec:
  {{- .Files.Get "files/alerts.yaml" | required "the chart lacks files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if .Values.metrics.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "holt.metadata" (list . "-dashboard" .Values.metrics.dashboardLabels) | nindent 2 }}
data:
  holt.json: |
    {{- .Files.Get "files/dashboard.json" | required "the chart lacks files/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}
