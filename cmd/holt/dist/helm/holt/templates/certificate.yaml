{{- if .Values.tls.certManager.enabled }}
{{- $name := include "holt.fullname" . }}
{{- $names := list }}
{{- $addresses := list }}
{{- range include "holt.hosts" (list . "*") | splitList "," }}
{{- if regexMatch "^[0-9]+(\\.[0-9]+){3}$" . }}
{{- $addresses = append $addresses . }}
{{- else }}
{{- $names = append $names . }}
{{- end }}
{{- end }}
{{- /* A wildcard does not identify a member to its peers. All possible members are listed, so scaling needs no new certificate. */}}
{{- range $set := list $name (printf "%s-observer" $name) }}
{{- range $i := until 9 }}
{{- $names = append $names (printf "%s-%d.%s" $set $i (include "holt.domain" $)) }}
{{- end }}
{{- end }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- if not $issuer }}
{{- $issuer = dict "kind" "Issuer" "name" (printf "%s-ca" $name) }}
{{- /* This name is for "kubectl port-forward". Other issuers may refuse it. */}}
{{- $names = append $names "localhost" }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "holt.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "holt.metadata" (list . "-ca") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }} CA
  secretName: {{ $name }}-ca
  secretTemplate:
    labels:
      {{- include "holt.releaseSelector" . | nindent 6 }}
  duration: 87600h0m0s
  privateKey:
    algorithm: ECDSA
    # A renewed CA keeps its key, so that the certificates that it has signed stay valid.
    rotationPolicy: Never
  issuerRef:
    kind: Issuer
    name: {{ $name }}-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "holt.metadata" (list . "-ca") | nindent 2 }}
spec:
  ca:
    secretName: {{ $name }}-ca
---
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "holt.metadata" (list . "") | nindent 2 }}
spec:
  commonName: {{ quote $name }}
  secretName: {{ include "holt.tlsSecretName" . }}
  secretTemplate:
    labels:
      {{- include "holt.releaseSelector" . | nindent 6 }}
  dnsNames:
    {{- uniq $names | toYaml | nindent 4 }}
  {{- with $addresses }}
  ipAddresses:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  issuerRef:
    {{- toYaml $issuer | nindent 4 }}
{{- end }}
