{{- /* Rules that span several values, or need the cluster. This file renders no objects. */}}
{{- $store := .Values.store }}
{{- if not (or .Values.exactlyOne.enabled .Values.semaphore.enabled) }}
  {{- fail "both hooks are disabled: set exactlyOne.enabled or semaphore.enabled to true" }}
{{- else if and (eq $store.type "kubernetes") (or $store.addresses $store.credentialsSecret) }}
  {{- fail "store.addresses and store.credentialsSecret need store.type redis or etcd" }}
{{- else if and (ne $store.type "kubernetes") (not $store.addresses) }}
  {{- fail (printf "store.type %s needs store.addresses, a list of host:port" $store.type) }}
{{- else if and (eq $store.type "kubernetes") $store.queueAddress }}
  {{- fail "store.queueAddress needs store.type redis or etcd" }}
{{- else if and (eq $store.type "kubernetes") $store.dropLeaseRights }}
  {{- fail "store.dropLeaseRights needs store.type redis or etcd" }}
{{- else if and (eq $store.type "etcd") .Values.semaphore.enabled (not $store.queueAddress) }}
  {{- fail "etcd stores only locks: set store.queueAddress to the host:port of a Redis server for the semaphore's permits, or set semaphore.enabled=false" }}
{{- end }}

{{- /* With hostNetwork, the hooks share their ports with each other and with the node. */}}
{{- $taken := dict }}
{{- if .Values.hostNetwork }}
  {{- $taken = dict "10248" "the kubelet" "10250" "the kubelet" "10249" "kube-proxy" "10256" "kube-proxy" }}
{{- end }}
{{- range $key := list "exactlyOne" "semaphore" }}
  {{- if not $.Values.hostNetwork }}
    {{- $taken = dict }}
  {{- end }}
  {{- if (index $.Values $key).enabled }}
    {{- range $name, $port := include "hippocampus.ports" (dict "key" $key "Values" $.Values) | fromYaml }}
      {{- if and (eq $name "store") (ne $store.type "kubernetes") }}
        {{- continue }}
      {{- end }}
      {{- $user := printf "ports.%s%s" $name (and $.Values.hostNetwork (eq $key "semaphore") | default false | ternary " + 10 (for the semaphore hook)" "") }}
      {{- if gt (int $port) 65535 }}
        {{- fail (printf "%s is %v, but the highest port is 65535" $user $port) }}
      {{- end }}
      {{- with get $taken (toString $port) }}
        {{- fail (printf "%s is %v, which %s uses too: choose another port%s" $user $port . (hasPrefix "ports." . | ternary "" ", or turn off hostNetwork")) }}
      {{- end }}
      {{- $_ := set $taken (toString $port) $user }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $labels := dict "commonLabels" .Values.commonLabels "namespaceLabels" .Values.namespaceLabels "podLabels" .Values.podLabels }}
{{- range $key := list "deployment" "service" "serviceAccount" "podMonitor" "prometheusRule" }}
  {{- $_ := set $labels (print $key ".labels") (index $.Values $key | default dict).labels }}
{{- end }}
{{- range $key, $map := $labels }}
  {{- range $name := include "hippocampus.labels" (dict "name" "" "Values" dict) | fromYaml | keys | sortAlpha }}
    {{- if hasKey ($map | default dict) $name }}
      {{- fail (printf "%s cannot set %s, because the chart selects objects by this label" $key $name) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $own := list "api-access" "registry-ca" "registry-credentials" "serving-certs" "store-credentials" }}
{{- $volumes := list }}
{{- range .Values.extraVolumes }}
  {{- if has .name (concat $own $volumes) }}
    {{- fail (printf "extraVolumes: the name %s is taken: names must be unique, and not one of %s" .name (join ", " $own)) }}
  {{- end }}
  {{- $volumes = append $volumes .name }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
  {{- if not (has .name (concat $own $volumes)) }}
    {{- fail (printf "extraVolumeMounts: there is no volume %s: add it to extraVolumes" .name) }}
  {{- end }}
{{- end }}

{{- /*
Refuses what store_policy.yaml refuses, but before anything is applied. `helm template` skips lookups.
*/}}
{{- define "hippocampus.checkStore" }}
{{- $installed := lookup "apps/v1" "Deployment" .name .name }}
{{- if and $installed .Values.store.dropLeaseRights (has (dict "name" "LOCK_MODE" "value" "kubernetes") (first $installed.spec.template.spec.containers).env) }}
  {{- fail (printf "%s still keeps its locks in Leases: first change the store without store.dropLeaseRights" .name) }}
{{- end }}
{{- $permission := include "hippocampus.allowChange" . }}
{{- if and $installed (has $permission (list "" "used")) }}
  {{- $new := include "hippocampus.environment" . | fromYaml }}
  {{- $old := dict }}
  {{- range (first $installed.spec.template.spec.containers).env }}
    {{- $_ := set $old .name (.value | default "") }}
  {{- end }}
  {{- $defaults := include "hippocampus.storeDefaults" . | fromYaml }}
  {{- $names := without (keys $defaults | sortAlpha | concat (list "LOCK_MODE") | uniq) (eq .Values.store.type "kubernetes" | ternary "" "CERTIFICATE_MODE") }}
  {{- range $name := $names }}
    {{- $sets := list }}
    {{- range list $old $new }}
      {{- $sets = append $sets (get . $name | default (get $defaults $name) | toString | nospace | splitList "," | uniq | sortAlpha | join ",") }}
    {{- end }}
    {{- if ne (first $sets) (last $sets) }}
      {{- $example := "" }}
      {{- range (lookup "v1" "Pod" "" "").items }}
        {{- if and (hasKey (.metadata.labels | default dict) (print $.name ".kaidotio.github.io/managed")) (not (has .status.phase (list "Succeeded" "Failed"))) }}
          {{- $example = $example | default (printf " while the guarded Pod %s/%s exists" .metadata.namespace .metadata.name) }}
        {{- end }}
      {{- end }}
      {{- $used := eq $permission "used" | ternary " The present store.allowChange is used up: first upgrade with the earlier values and without it." "" }}
      {{- fail (printf "%s of %s would change from %q to %q%s, so two Pods could hold one key: keep the earlier values, or stop all guarded Pods and set store.allowChange=true together with the change.%s" $name $.name (get $old $name) (get $new $name) $example $used) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- $_ := include "hippocampus.forEachHook" (list . "hippocampus.checkStore") }}

{{- /* Without drivers, neither the policy that enforces a fence nor the right to lift it is installed. */}}
{{- if and .Values.exactlyOne.enabled (not .Values.revokingDrivers) }}
  {{- $fences := "hippocampus.kaidotio.github.io/fenced-disks" }}
  {{- range (lookup "v1" "Node" "" "").items }}
    {{- if hasKey (dig "metadata" "labels" dict .) $fences }}
      {{- fail (printf "revokingDrivers cannot be empty yet, because Node %s may have the stale mount of a moved disk. Wait until it has lost the label %s: reboot it, or delete it if the machine is gone" .metadata.name $fences) }}
    {{- end }}
  {{- end }}
{{- end }}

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
      {{- $isQueued := and (eq $kind "Job") (eq (dig "metadata" "labels" (print $prefix "queue") "" $item) "waiting") }}
      {{- if or $isQueued (and $relies (not $skipped)) }}
        {{- $found = append $found (printf "%s %s/%s" $kind $item.metadata.namespace $item.metadata.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if eq .key "exactlyOne" }}
    {{- range (lookup "v1" "Node" "" "").items }}
      {{- if hasKey (dig "metadata" "labels" dict .) "hippocampus.kaidotio.github.io/fenced-disks" }}
        {{- $found = append $found (printf "Node %s, which may have the stale mount of a moved disk" .metadata.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if $found }}
    {{- fail (printf "nothing was removed, because these rely on %s: %s. Keep %s.enabled, or delete the workloads or remove their annotations, and reboot such a Node. To continue anyway, first run: kubectl label deployment %s --namespace %s %s=true" .name (join ", " $found | abbrev 2000) .key .name .name $force) }}
  {{- end }}
{{- end }}
{{- end }}
{{- $_ := include "hippocampus.forEachRemovedHook" (list . "hippocampus.checkRemoval") }}
