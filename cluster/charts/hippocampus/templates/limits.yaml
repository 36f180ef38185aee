{{- include "hippocampus.forEachHook" (list . "hippocampus.limits") }}
{{- define "hippocampus.limits" -}}
{{- with .hook.limits }}
{{- $seen := dict }}
{{- range . }}
  {{- $key := print .namespace "/" .key }}
  {{- if hasKey $seen $key }}
    {{- fail (printf "semaphore.limits names %s twice" $key) }}
  {{- else if and (eq $.Values.store.type "kubernetes") (gt (int .length) 200) }}
    {{- fail (printf "semaphore.limits: the length of %s is more than the 200 permits that a Lease can store" $key) }}
  {{- end }}
  {{- $_ := set $seen $key true }}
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
