{{/*
Renders a named template once per enabled hook. Arguments: the root context and the template's name.
The template gets .name, .guard, .hook (that hook's values) and .Values.
*/}}
{{- define "hippocampus.forEachHook" -}}
{{- $root := first . }}
{{- range $key, $guard := dict "exactlyOne" "exactly-one-pod" "semaphore" "at-least-semaphore-pod" }}
{{- $hook := index $root.Values $key }}
{{- if $hook.enabled }}
---
{{ include (last $) (dict "key" $key "name" (print $guard "-hook") "guard" $guard "hook" $hook "Values" $root.Values "Chart" $root.Chart) }}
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
{{ include (last $) (dict "key" $key "name" $name "guard" $guard "installed" $installed "Values" $root.Values) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "hippocampus.selector" -}}
app.kubernetes.io/name: {{ .name }}
app.kubernetes.io/component: webhook
{{- end }}

{{/* `make uninstall` deletes only objects with the last label. */}}
{{- define "hippocampus.labels" -}}
{{ include "hippocampus.selector" . }}
app.kubernetes.io/part-of: hippocampus
hippocampus.kaidotio.github.io/installation: {{ .name }}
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

{{/* The webhook's environment variables, as a YAML map of strings. */}}
{{- define "hippocampus.environment" -}}
{{- $store := .Values.store }}
{{- $env := dict "SIDECAR_IMAGE" (include "hippocampus.image" .) "SIDECAR_IMAGE_PULL_POLICY" .Values.image.pullPolicy }}
{{- $_ := set $env "CERTIFICATE_MODE" (eq .Values.certificates "self-managed" | ternary "self-managed" "files") }}
{{- $_ = set $env "LOCK_MODE" (eq $store.type "redis" | ternary "redlock" $store.type) }}
{{- if eq .key "semaphore" }}
  {{- $_ = set $env "QUEUE_MODE" $store.type }}
{{- end }}
{{- $defaults := dict "ENABLE_REAPER" "true" }}
{{- if ne $store.type "kubernetes" }}
  {{- $_ = set $env (print (upper $store.type) "_ADDRESSES") (join "," $store.addresses) }}
  {{- if $store.credentialsSecret }}
    {{- $_ = set $env (print (upper $store.type) "_CREDENTIALS_DIRECTORY") "/var/run/secrets/store" }}
  {{- end }}
  {{- if eq .key "semaphore" }}
    {{- $_ = set $defaults "KEY_PREFIX" "_semaphore/" }}
    {{- if eq $store.type "redis" }}
      {{- $server := regexReplaceAll "/[0-9]*$" (first $store.addresses | toString) "" }}
      {{- $server = contains "://" $server | ternary $server (print "redis://" $server) }}
      {{- $_ = set $env "QUEUE_REDIS_ADDRESS" ($store.queueAddress | default (print $server "/1")) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if .Values.readPullSecrets }}
  {{- $_ = set $env "READ_PULL_SECRETS" "true" }}
{{- end }}
{{- $fixed := list "VARIANT" "SERVICE_NAME" "POD_NAMESPACE" "PORT" "STORE_PORT" "READ_PULL_SECRETS" }}
{{- range $name, $value := .hook.env }}
  {{- if or (hasKey $env $name) (has $name $fixed) }}
    {{- fail (printf "%s.env.%s is not allowed, because the chart controls this variable: see values.yaml" $.key $name) }}
  {{- end }}
  {{- $_ = set $defaults $name (kindIs "string" $value | ternary $value (toJson $value)) }}
{{- end }}
{{- merge $env $defaults | toYaml }}
{{- end }}
