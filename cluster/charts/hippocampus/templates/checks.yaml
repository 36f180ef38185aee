{{- /* Rules that span several values, or need the cluster. This file renders no objects. */}}
{{- $store := .Values.store }}
{{- if not (or .Values.exactlyOne.enabled .Values.semaphore.enabled) }}
  {{- fail "both hooks are disabled: set exactlyOne.enabled or semaphore.enabled to true" }}
{{- else if and (eq $store.type "kubernetes") (or $store.addresses $store.credentialsSecret) }}
  {{- fail "store.addresses and store.credentialsSecret need store.type redis or etcd" }}
{{- else if and (ne $store.type "kubernetes") (not $store.addresses) }}
  {{- fail (printf "store.type %s needs store.addresses, a list of host:port" $store.type) }}
{{- else if and (ne $store.type "redis") $store.queueAddress }}
  {{- fail "store.queueAddress needs store.type redis" }}
{{- end }}

{{- /* A new store has no locks, so it would admit a second holder. `helm template` skips lookups. */}}
{{- define "hippocampus.checkStore" }}
{{- $installed := lookup "apps/v1" "Deployment" .name .name }}
{{- if and $installed (not .Values.store.allowChange) }}
  {{- $new := include "hippocampus.environment" . | fromYaml }}
  {{- $old := dict }}
  {{- range (first $installed.spec.template.spec.containers).env }}
    {{- $_ := set $old .name (.value | default "") }}
  {{- end }}
  {{- range $name := list "LOCK_MODE" "QUEUE_MODE" "KEY_PREFIX" "REDIS_ADDRESSES" "QUEUE_REDIS_ADDRESS" "ETCD_ADDRESSES" }}
    {{- if ne (get $old $name) (get $new $name) }}
      {{- range (lookup "v1" "Pod" "" "").items }}
        {{- if and (hasKey (.metadata.labels | default dict) (print $.name ".kaidotio.github.io/managed")) (not (has .status.phase (list "Succeeded" "Failed"))) }}
          {{- fail (printf "%s of %s would change from %q to %q while the guarded Pod %s/%s exists, so two Pods could hold one key: keep the earlier values, or stop all guarded Pods first. For help, see docs/troubleshooting.md" $name $.name (get $old $name) (get $new $name) .metadata.namespace .metadata.name) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- $_ := include "hippocampus.forEachHook" (list . "hippocampus.checkStore") }}
