{{/*
Renders a named template once per enabled hook. Arguments: the root context and the template's name.
The template gets .name, .guard, .hook (that hook's values), .ports, .Values, .Chart and .Files.

It also gets .hasLeaseRights: whether to render what a webhook with Leases needs. That does not depend on the store,
because a tool applies and prunes the other objects even if the API server refuses the Deployment's new store.
*/}}
{{- define "hippocampus.forEachHook" -}}
{{- $root := first . }}
{{- range $key, $guard := dict "exactlyOne" "exactly-one-pod" "semaphore" "at-least-semaphore-pod" }}
{{- $hook := index $root.Values $key }}
{{- if $hook.enabled }}
{{- $context := dict "key" $key "name" (print $guard "-hook") "guard" $guard "hook" $hook "Values" $root.Values "Chart" $root.Chart "Files" $root.Files }}
{{- $_ := set $context "ports" (include "hippocampus.ports" $context | fromYaml) }}
{{- $_ = set $context "hasLeaseRights" (not $root.Values.store.dropLeaseRights) }}
---
{{ include "hippocampus.annotated" (list $context (last $)) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Like forEachHook, for each hook that this upgrade removes from the release. The template also gets
.installed, the hook's Deployment. `helm template` skips lookups, and so renders nothing.
*/}}
{{- define "hippocampus.forEachRemovedHook" -}}
{{- $root := first . }}
{{- range $key, $guard := dict "exactlyOne" "exactly-one-pod" "semaphore" "at-least-semaphore-pod" }}
{{- $name := print $guard "-hook" }}
{{- if not (index $root.Values $key).enabled }}
{{- $installed := lookup "apps/v1" "Deployment" $name $name }}
{{- $owner := dig "metadata" "annotations" dict $installed }}
{{- if and (eq (get $owner "meta.helm.sh/release-name") $root.Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") $root.Release.Namespace) }}
---
{{ include "hippocampus.annotated" (list (dict "key" $key "name" $name "guard" $guard "installed" $installed "Values" $root.Values) (last $)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Renders a named template, and adds commonAnnotations to its objects. Arguments: its context and its name. */}}
{{- define "hippocampus.annotated" -}}
{{- $text := include (last .) (first .) }}
{{- with (first .).Values.commonAnnotations }}
  {{- $common := include "hippocampus.strings" (list .) | fromYaml }}
  {{- range regexSplit "(?m)^---$" $text -1 }}
    {{- with fromYaml . }}
      {{- $_ := set .metadata "annotations" (merge (.metadata.annotations | default dict) $common) }}
      {{- print "---\n" (toYaml .) "\n" }}
    {{- end }}
  {{- end }}
{{- else }}
  {{- $text }}
{{- end }}
{{- end }}

{{/* Merges a list of maps into a YAML map of strings, or nothing. Later maps take precedence. */}}
{{- define "hippocampus.strings" -}}
{{- $merged := dict }}
{{- range . }}
  {{- range $name, $value := . }}
    {{- $_ := set $merged $name (kindIs "string" $value | ternary $value (toJson $value)) }}
  {{- end }}
{{- end }}
{{- with $merged }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* The ports that the webhook listens on, as a YAML map by name. */}}
{{- define "hippocampus.ports" -}}
{{- $onHost := .Values.hostNetwork | default false }}
{{- $defaults := $onHost | ternary (dict "metrics" 9445 "probes" 9446) (dict "metrics" 8080 "probes" 8081) }}
{{- $offset := and $onHost (eq .key "semaphore") | ternary 10 0 }}
{{- range $name, $port := merge (dict) .Values.ports $defaults }}
{{- if or (ne $name "store") (not $.Values.store.dropLeaseRights) }}
{{ $name }}: {{ add $port $offset }}
{{- end }}
{{- end }}
{{- end }}

{{- define "hippocampus.selector" -}}
app.kubernetes.io/name: {{ .name }}
app.kubernetes.io/component: webhook
{{- end }}

{{/* `make uninstall` deletes only objects with the installation label. .extraLabels is optional. */}}
{{- define "hippocampus.labels" -}}
{{ include "hippocampus.selector" . }}
app.kubernetes.io/part-of: hippocampus
hippocampus.kaidotio.github.io/installation: {{ .name }}
{{- with include "hippocampus.strings" (list .Values.commonLabels .extraLabels) }}
{{ . }}
{{- end }}
{{- end }}

{{/* An object's labels and annotations. Arguments: the hook's context, and values with either field. */}}
{{- define "hippocampus.metadata" -}}
{{- $hook := first . }}
{{- $extra := last . | default dict -}}
labels: {{- include "hippocampus.labels" (dict "name" $hook.name "Values" $hook.Values "extraLabels" $extra.labels) | nindent 2 }}
{{- with include "hippocampus.strings" (list $extra.annotations) }}
annotations: {{- . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The annotations that keep Argo CD and Flux from deleting an object, as a YAML map. */}}
{{- define "hippocampus.noPrune" -}}
argocd.argoproj.io/sync-options: Prune=false,Delete=false
kustomize.toolkit.fluxcd.io/prune: disabled
{{- end }}

{{- define "hippocampus.image" -}}
{{- $tagInRegistry := regexFind "/.*:.*" .Values.image.registry | splitList ":" | last }}
{{- $registry := trimSuffix (print ":" $tagInRegistry) .Values.image.registry }}
{{- $tag := .Values.image.tag }}
{{- if kindIs "float64" $tag }}
  {{- fail "image.tag is a number, which YAML can change (1.0 becomes 1): put it in quotes" }}
{{- else if and $tagInRegistry $tag (ne $tagInRegistry (toString $tag)) }}
  {{- fail (printf "image.registry ends in the tag %s, but image.tag is %v: set only one" $tagInRegistry $tag) }}
{{- end }}
{{- $registry }}/{{ .name }}:{{ $tagInRegistry | default $tag | default .Chart.AppVersion }}
{{- with .hook.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* The webhook's environment variables, as a YAML map of strings and of sources for valueFrom. */}}
{{- define "hippocampus.environment" -}}
{{- $store := .Values.store }}
{{- $env := dict "SIDECAR_IMAGE" (include "hippocampus.image" .) "SIDECAR_IMAGE_PULL_POLICY" .Values.image.pullPolicy }}
{{- $_ := set $env "CERTIFICATE_MODE" (eq .Values.certificates "self-managed" | ternary "self-managed" "files") }}
{{- $_ = set $env "ENABLE_SECRET_PATH" "true" }}
{{- $_ = set $env "LOCK_MODE" (eq $store.type "redis" | ternary "redlock" $store.type) }}
{{- $defaults := dict "ENABLE_CONTROLLER" "true" }}
{{- if ne $store.type "kubernetes" }}
  {{- $_ = set $env (print (upper $store.type) "_ADDRESSES") (join "," $store.addresses) }}
  {{- if $store.credentialsSecret }}
    {{- $_ = set $env (print (upper $store.type) "_CREDENTIALS_DIRECTORY") "/var/run/secrets/store" }}
  {{- end }}
  {{- if eq .key "semaphore" }}
    {{- $_ = set $defaults "KEY_PREFIX" "_semaphore/" }}
    {{- if eq $store.type "redis" }}
      {{- $url := first $store.addresses | toString }}
      {{- $query := regexFind "[?].*" $url }}
      {{- $server := regexReplaceAll "/[0-9]*$" (trimSuffix $query $url) "" }}
      {{- $server = contains "://" $server | ternary $server (print "redis://" $server) }}
      {{- $_ = set $env "QUEUE_REDIS_ADDRESS" ($store.queueAddress | default (print $server "/1" $query)) }}
    {{- else }}
      {{- /* etcd stores only the locks. One Secret serves both stores, as it does in a sidecar. */}}
      {{- $_ = set $env "QUEUE_REDIS_ADDRESS" $store.queueAddress }}
      {{- if $store.credentialsSecret }}
        {{- $_ = set $env "REDIS_CREDENTIALS_DIRECTORY" "/var/run/secrets/store" }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and (eq $store.type "kubernetes") (eq .key "exactlyOne") }}
  {{- /* With these, the replica is a witness. */}}
  {{- $_ = set $env "POD_IP" (dict "fieldRef" (dict "fieldPath" "status.podIP")) }}
  {{- $_ = set $env "NODE_NAME" (dict "fieldRef" (dict "fieldPath" "spec.nodeName")) }}
  {{- $_ = set $env "STATE_DIRECTORY" "/var/run/witness" }}
  {{- $_ = set $env "CERT_DIR" "/var/k8s-webhook-server/serving-certs" }}
{{- end }}
{{- if and (eq .key "exactlyOne") .Values.revokingDrivers }}
  {{- $_ = set $env "REVOKING_DRIVERS" (join "," .Values.revokingDrivers) }}
{{- end }}
{{- if .Values.readPullSecrets }}
  {{- $_ = set $env "READ_PULL_SECRETS" "true" }}
{{- end }}
{{- with .Values.registries.private }}
  {{- $_ = set $env "PRIVATE_REGISTRIES" (join "," .) }}
{{- end }}
{{- if .Values.registries.credentialsSecret }}
  {{- $_ = set $env "REGISTRY_CONFIG" "/var/run/secrets/registries/config.json" }}
{{- end }}
{{- if .Values.registries.caConfigMap }}
  {{- $_ = set $env "REGISTRY_CA_FILE" "/var/run/registry-ca/ca.crt" }}
{{- end }}
{{- range $name, $port := dict "PORT" (list .ports.webhook 9443) "STORE_PORT" (list .ports.store 9444) }}
  {{- if and (first $port) (ne (first $port | int) (last $port)) }}
    {{- $_ = set $env $name (first $port | toString) }}
  {{- end }}
{{- end }}
{{- range $name, $port := dict "MONITOR_ADDRESS" (list .ports.metrics 8080 "metrics") "PROBE_ADDRESS" (list .ports.probes 8081 "probes") }}
  {{- $address := printf "0.0.0.0:%v" (first $port) }}
  {{- if ne (first $port | int) (index $port 1) }}
    {{- $_ = set $defaults $name $address }}
  {{- end }}
  {{- if not (dig "env" $name $address $.hook | toString | hasSuffix (printf ":%v" (first $port))) }}
    {{- fail (printf "%s.env.%s must end in :%v: to change the port, set ports.%s" $.key $name (first $port) (last $port)) }}
  {{- end }}
{{- end }}
{{- if .Values.hostNetwork }}
  {{- /* Names the replica in Events and in the election. It would be the node's name. */}}
  {{- $_ = set $env "HOSTNAME" (dict "fieldRef" (dict "fieldPath" "metadata.name")) }}
{{- end }}
{{- $fixed := list "VARIANT" "SERVICE_NAME" "POD_NAMESPACE" "PORT" "STORE_PORT" "READ_PULL_SECRETS" }}
{{- range $name, $value := .hook.env }}
  {{- if or (hasKey $env $name) (has $name $fixed) }}
    {{- fail (printf "%s.env.%s is not allowed, because the chart controls this variable: see values.yaml" $.key $name) }}
  {{- end }}
  {{- if and (kindIs "map" $value) (eq $name "KEY_PREFIX") }}
    {{- fail (printf "%s.env.KEY_PREFIX must be a string, so that an upgrade can detect a change" $.key) }}
  {{- end }}
  {{- $_ = set $defaults $name (has (kindOf $value) (list "string" "map") | ternary $value (toJson $value)) }}
{{- end }}
{{- merge $env $defaults | toYaml }}
{{- end }}
