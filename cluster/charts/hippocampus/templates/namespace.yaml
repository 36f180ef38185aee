{{- include "hippocampus.forEachHook" (list . "hippocampus.namespace") }}
{{- define "hippocampus.namespace" -}}
{{- if .Values.createNamespaces }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .name }}
  {{- /* Only the privileged level allows hostNetwork. */}}
  {{- $level := dict "pod-security.kubernetes.io/enforce" (empty .Values.hostNetwork | ternary "restricted" "privileged") }}
  {{- $labels := include "hippocampus.strings" (list $level .Values.namespaceLabels) | fromYaml }}
  {{- include "hippocampus.metadata" (list . (dict "labels" $labels)) | nindent 2 }}
  annotations:
    # The finalizer of a held Lease would block the namespace's deletion.
    helm.sh/resource-policy: keep
    {{- include "hippocampus.noPrune" . | nindent 4 }}
{{- end }}
{{- end }}
