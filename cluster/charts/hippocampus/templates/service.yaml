{{- include "hippocampus.forEachHook" (list . "hippocampus.service") }}
{{- define "hippocampus.service" -}}
{{- $service := deepCopy (.Values.service | default dict) }}
{{- if .hasLeaseRights }}
  {{- /* Running sidecars know only its ClusterIP, so a prune could not be reverted. */}}
  {{- $_ := set $service "annotations" (merge ($service.annotations | default dict) (include "hippocampus.noPrune" . | fromYaml)) }}
{{- end }}
{{- if eq .Values.store.type "kubernetes" }}
  {{- $_ := set $service "labels" (set ($service.labels | default dict) (include "hippocampus.usesLeasesLabel" .) "true") }}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  {{- include "hippocampus.metadata" (list . $service) | nindent 2 }}
spec:
  type: ClusterIP
  selector: {{- include "hippocampus.selector" . | nindent 4 }}
  ports:
    - name: https-webhook
      port: 443
      targetPort: webhook
      protocol: TCP
    - name: http-metrics
      port: 8080
      targetPort: metrics
      protocol: TCP
    {{- if .hasLeaseRights }}
    # It has endpoints only with Leases.
    - name: https-store
      port: 9444
      targetPort: store
      protocol: TCP
    {{- end }}
{{- end }}
