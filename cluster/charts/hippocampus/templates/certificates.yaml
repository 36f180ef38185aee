{{- include "hippocampus.forEachHook" (list . "hippocampus.certificates") }}
{{- define "hippocampus.certificates" -}}
{{- if eq .Values.certificates "cert-manager" }}
# The self-signed issuer signs only a private CA, which signs the serving certificate. The CA that
# the API server trusts (caBundle) outlives each serving certificate, so renewals cause no trust
# gap.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ .name }}-self-signed
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  ca:
    secretName: {{ .name }}-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}-ca
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  secretName: {{ .name }}-ca
  commonName: {{ .name }}-ca
  isCA: true
  duration: 87600h
  renewBefore: 8760h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: {{ .name }}-self-signed
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  secretName: {{ .name }}-serving-cert
  dnsNames:
    - {{ .name }}.{{ .name }}.svc
    - {{ .name }}.{{ .name }}.svc.cluster.local
  duration: 2160h
  renewBefore: 720h
  usages:
    - digital signature
    - server auth
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: {{ .name }}
{{- end }}
{{- end }}
