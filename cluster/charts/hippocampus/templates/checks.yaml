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

{{- /* Disabling a hook uninstalls it, so the rules of the `uninstall` command apply. */}}
{{- define "hippocampus.checkRemoval" }}
{{- $force := "hippocampus.kaidotio.github.io/force-uninstall" }}
{{- if ne (dig "metadata" "labels" $force "" .installed) "true" }}
  {{- $prefix := print .name ".kaidotio.github.io/" }}
  {{- $found := list }}
  {{- range $kind, $version := dict "Deployment" "apps/v1" "StatefulSet" "apps/v1" "DaemonSet" "apps/v1" "ReplicaSet" "apps/v1" "CronJob" "batch/v1" "Job" "batch/v1" "ReplicationController" "v1" "Pod" "v1" }}
    {{- range $item := (lookup $version $kind "" "").items }}
      {{- $pod := dig "spec" "jobTemplate" $item $item | dig "spec" "template" $item }}
      {{- $relies := or (eq (dig "metadata" "annotations" (print $prefix $.guard) "" $pod) "true") (hasKey (dig "metadata" "labels" dict $pod) (print $prefix "managed")) }}
      {{- $skipped := has (dig "status" "phase" "" $item) (list "Succeeded" "Failed") }}
      {{- range dig "status" "conditions" list $item }}
        {{- $skipped = or $skipped (and (eq $kind "Job") (has .type (list "Complete" "Failed")) (eq .status "True")) }}
      {{- end }}
      {{- range $item.metadata.ownerReferences }}
        {{- $skipped = or $skipped (and (ne $kind "Pod") (has .kind (list "Deployment" "CronJob"))) }}
      {{- end }}
      {{- if and $relies (not $skipped) }}
        {{- $found = append $found (printf "%s %s/%s" $kind $item.metadata.namespace $item.metadata.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if $found }}
    {{- fail (printf "nothing was removed, because these rely on %s: %s. Keep %s.enabled, or delete them or remove their annotations. To continue anyway, first run: kubectl label deployment %s --namespace %s %s=true" .name (join ", " $found | abbrev 2000) .key .name .name $force) }}
  {{- end }}
{{- end }}
{{- end }}
{{- $_ := include "hippocampus.forEachRemovedHook" (list . "hippocampus.checkRemoval") }}
