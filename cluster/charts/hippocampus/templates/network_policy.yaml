{{- include "hippocampus.forEachHook" (list . "hippocampus.network_policy") }}
{{- define "hippocampus.network_policy" -}}
{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .name }}
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "hippocampus.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  # The kubelet's probes need no rule.
  ingress:
    - ports:
        - {port: {{ .ports.webhook }}, protocol: TCP}
      {{- with $policy.webhookFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with .ports.store }}
    # From anywhere, because no selector matches a guarded Pod with hostNetwork.
    - ports:
        - {port: {{ . }}, protocol: TCP}
    {{- end }}
    {{- with $policy.metricsFrom }}
    - ports:
        - {port: {{ $.ports.metrics }}, protocol: TCP}
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  egress: {{- include "hippocampus.egress" . | nindent 4 }}
{{- end }}
{{- end }}

{{- /* The egress rules, as a YAML list. */}}
{{- define "hippocampus.egress" -}}
{{- $store := .Values.store }}
{{- $ports := list }}
{{- $servers := list }}
{{- range $store.addresses }}
  {{- $servers = append $servers (dict "address" . "port" (eq $store.type "redis" | ternary ":6379" ":2379")) }}
{{- end }}
{{- with $store.queueAddress }}
  {{- $servers = append $servers (dict "address" . "port" ":6379") }}
{{- end }}
{{- range $servers }}
  {{- $ports = append $ports (regexReplaceAll "/[0-9]*$" (splitList "?" .address | first) "" | regexFind ":[0-9]+$" | default .port) }}
{{- end }}
{{- range .Values.registries.private }}
  {{- $ports = append $ports (regexFind ":[0-9]+$" . | default (hasPrefix "http://" . | ternary ":80" ":443")) }}
{{- end }}
{{- $rules := concat (.Values.networkPolicy.egress | default list) (.Values.networkPolicy.extraEgress | default list) | default list }}
{{- range uniq $ports }}
  {{- $rules = append $rules (dict "ports" (list (dict "port" (trimPrefix ":" . | atoi) "protocol" "TCP"))) }}
{{- end }}
{{- toYaml $rules }}
{{- end }}
