{{- include "hippocampus.forEachHook" (list . "hippocampus.limits") }}
{{- define "hippocampus.limits" -}}
{{- with .hook.limits }}
{{- $seen := dict }}
{{- range $limit := . }}
  {{- $name := print .namespace "/" .key }}
  {{- if and (eq $.Values.store.type "kubernetes") (gt (int .length) 200) }}
    {{- fail (printf "semaphore.limits: the length of %s is more than the 200 permits that a Lease can store" $name) }}
  {{- else if and (ne $.Values.store.type "kubernetes") .sharedWith }}
    {{- fail (printf "semaphore.limits: %s has sharedWith, which needs store.type kubernetes" $name) }}
  {{- end }}
  {{- range prepend (default list .sharedWith) .namespace }}
    {{- $key := print . "/" $limit.key }}
    {{- if hasKey $seen $key }}
      {{- fail (printf "semaphore.limits names %s twice" $key) }}
    {{- end }}
    {{- $_ := set $seen $key true }}
  {{- end }}
{{- end -}}
# The webhook reads this every few seconds, so a change needs no restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.name }}-limits
  namespace: {{ $.name }}
  labels: {{- include "hippocampus.labels" $ | nindent 4 }}
data:
  limits: {{ toJson . | quote }}
{{- end }}
{{- end }}
