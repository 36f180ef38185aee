{{- include "hippocampus.forEachHook" (list . "hippocampus.namespace") }}
{{- define "hippocampus.namespace" -}}
{{- if .Values.createNamespaces }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .name }}
  labels:
    {{- include "hippocampus.labels" . | nindent 4 }}
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    # The finalizer of a held Lease would block the namespace's deletion.
    helm.sh/resource-policy: keep
{{- end }}
{{- end }}
