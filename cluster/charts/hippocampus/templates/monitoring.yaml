{{- include "hippocampus.forEachHook" (list . "hippocampus.monitoring") }}
{{- define "hippocampus.monitoring" -}}
{{- $monitor := .Values.podMonitor }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  {{- include "hippocampus.metadata" (list . $monitor) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "hippocampus.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $monitor.interval }}
      {{- if has (dig "env" "METRICS_SECURE" "" .hook | toString | lower) (list "true" "t" "1" "yes" "on") }}
      scheme: https
      tlsConfig:
        serverName: {{ .name }}.{{ .name }}.svc
        ca:
          secret:
            name: {{ .name }}-{{ eq .Values.certificates "self-managed" | ternary "certificates" "serving-cert" }}
            key: ca.crt
      {{- end }}
---
# Only the sidecars report failing renewals. They declare no port, so the address is built here.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .name }}-sidecars
  namespace: {{ .name }}
  {{- include "hippocampus.metadata" (list . $monitor) | nindent 2 }}
spec:
  namespaceSelector:
    any: true
  selector:
    matchLabels:
      {{ .name }}.kaidotio.github.io/managed: "true"
  podMetricsEndpoints:
    - interval: {{ $monitor.interval }}
      relabelings:
        - action: keep
          sourceLabels: [__meta_kubernetes_pod_container_name]
          regex: {{ .guard }}-sidecar
        # With hostNetwork, a sidecar has no TCP port.
        - action: dropequal
          sourceLabels: [__meta_kubernetes_pod_ip]
          targetLabel: __meta_kubernetes_pod_host_ip
        {{- $port := eq .key "exactlyOne" | ternary 65531 65530 }}
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_ip]
          regex: ([0-9.]+)
          targetLabel: __address__
          replacement: $1:{{ $port }}
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_ip]
          regex: (.*:.*)
          targetLabel: __address__
          replacement: "[$1]:{{ $port }}"
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  {{- include "hippocampus.metadata" (list . .Values.prometheusRule) | nindent 2 }}
{{- $url := required "set prometheusRule.runbookURL to an address at which your pager can open docs/troubleshooting.md" .Values.prometheusRule.runbookURL }}
{{- $rules := .Files.Get (printf "alerts/%s.yaml" .name) }}
spec: {{- replace "https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md" $url $rules | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
