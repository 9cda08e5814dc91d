{{/*
The pod template of a hook that runs holt as the superuser. The argument is a dictionary of:
  root       the root context
  args       the arguments
  configMap  the suffix of a ConfigMap to mount at /etc/holt/SUFFIX, if any
  early      whether the hook runs before the release's objects are updated, so that some of them may not exist yet
A hook uses the namespace's default service account, which exists at any time, and gets neither its token nor a private key.
*/}}
{{- define "holt.hookPod" -}}
{{- $hook := . -}}
{{- with .root -}}
{{- $files := include "holt.hookFiles" $hook -}}
metadata:
  labels:
    {{- $labels := printf "%s\napp.kubernetes.io/component: hook" (include "holt.releaseSelector" .) | fromYaml }}
    {{- merge $labels .Values.hooks.podLabels .Values.commonLabels | toYaml | nindent 4 }}
  {{- with .Values.hooks.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "holt.podFields" . | nindent 2 }}
  restartPolicy: Never
  {{- with .Values.affinity.nodeAffinity }}
  affinity:
    nodeAffinity:
      {{- toYaml . | nindent 6 }}
  {{- end }}
  containers:
    - {{ include "holt.containerFields" . | indent 6 | trim }}
      args: {{ toJson $hook.args }}
      env:
        - name: HOLT_ENDPOINTS
          value: {{ include "holt.endpoints" . }}
        {{- include "holt.loginEnv" . | nindent 8 }}
        {{- if eq (include "holt.scheme" .) "https" }}
        - name: HOLT_CA
          value: /etc/holt/tls/ca.crt
        {{- end }}
      resources:
        {{- toYaml .Values.hooks.resources | nindent 8 }}
      volumeMounts:
        {{- include "holt.fileMounts" $files | trim | nindent 8 }}
  volumes:
    {{- $files | nindent 4 }}
{{- end -}}
{{- end -}}

{{- define "holt.hookFiles" -}}
- name: auth
  secret:
    secretName: {{ include "holt.secretName" .root | quote }}
    items: [{key: superuser-password, path: superuser-password}]
    defaultMode: 288 # 0440
    optional: {{ .early | default false }}
{{- if eq (include "holt.scheme" .root) "https" }}
- name: tls
  secret:
    secretName: {{ include "holt.tlsSecretName" .root | quote }}
    items: [{key: ca.crt, path: ca.crt}]
    optional: {{ .early | default false }}
{{- end }}
{{- if .configMap }}
- name: {{ .configMap }}
  configMap:
    name: {{ include "holt.fullname" .root }}-{{ .configMap }}
    optional: {{ .early | default false }}
{{- end }}
{{- end -}}
