{{- $files := include "holt.memberFiles" . }}
{{- range $role := list "voter" "observer" }}
{{- $isVoter := eq $role "voter" }}
{{- $replicas := $isVoter | ternary $.Values.replicas $.Values.observers | int }}
{{- $selector := printf "%s\nholt/role: %s" (include "holt.memberSelector" $) $role | fromYaml }}
{{- if $replicas }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "holt.metadata" (list . ($isVoter | ternary "" "-observer")) | nindent 2 }}
  annotations:
    holt/tls: {{ include "holt.tlsMode" . | quote }}
spec:
  replicas: {{ $replicas }}
  serviceName: {{ include "holt.fullname" . }}-headless
  # A member is ready only when a quorum is running, so the pods must start in parallel.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # DNS caches need time to learn the new address of a restarted member.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge dict $selector .Values.podLabels .Values.commonLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "checksum/secrets" (include "holt.secretChecksum" .)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "holt.podFields" . | nindent 6 }}
      serviceAccountName: {{ include "holt.serviceAccountName" . | quote }}
      # Shutdown takes up to 3 s to transfer leadership, 15 s to finish requests, and 8 s to close storage.
      terminationGracePeriodSeconds: 30
      affinity:
        {{- with omit .Values.affinity "podAntiAffinity" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        podAntiAffinity:
          {{- $otherNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
          {{- if .Values.affinity.podAntiAffinity }}
          {{- toYaml .Values.affinity.podAntiAffinity | nindent 10 }}
          {{- else if and $isVoter (eq .Values.spread.nodes "required") }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $otherNode | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $otherNode) | toYaml | nindent 12 }}
          {{- end }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- range .Values.topologySpreadConstraints }}
        {{- list (.labelSelector | empty | ternary (merge (dict "labelSelector" (dict "matchLabels" $selector)) .) .) | toYaml | nindent 8 }}
        {{- end }}
        {{- else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ and $isVoter (eq .Values.spread.zones "required") | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- toYaml $selector | nindent 14 }}
        {{- end }}
      containers:
        - {{ include "holt.containerFields" . | indent 10 | trim }}
          args: [serve]
          env:
            {{- include "holt.memberEnv" . | nindent 12 }}
          {{- with .Values.backup.existingSecret }}
          envFrom:
            - secretRef:
                name: {{ quote . }}
          {{- end }}
          ports:
            - {name: http, containerPort: 7070}
            - {name: raft, containerPort: 7071}
            - {name: zookeeper, containerPort: 2181}
          {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
          {{ $probe }}:
            httpGet:
              path: {{ $path }}
              port: http
              scheme: {{ include "holt.scheme" $ | upper }}
            {{- with get $.Values $probe }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            {{- include "holt.fileMounts" $files | trim | nindent 12 }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- $files | nindent 8 }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- with .Values.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
