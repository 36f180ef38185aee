{{- include "hippocampus.forEachHook" (list . "hippocampus.store_policy") }}
{{- define "hippocampus.store_policy" -}}
{{- $label := include "hippocampus.allowChangeLabel" . }}
# A new store has no locks, so it would admit a second holder. With Leases, so would a webhook whose certificate
# running sidecars do not trust.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-store
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    objectSelector:
      matchLabels: {{- include "hippocampus.selector" . | nindent 8 }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments]
        scope: "*"
  variables:
    - name: defaults
      expression: >-
        {{- range $line := include "hippocampus.storeDefaults" . | fromYaml | toPrettyJson | splitList "\n" }}
        {{ trim $line }}
        {{- end }}
    # The webhook's old container, and its new one.
    - name: containers
      expression: >-
        [dyn(oldObject), dyn(object)].map(each, each.spec.template.spec.containers)
        .map(all, (all.filter(container, container.name == 'webhook') + all)[0])
    # For each container, its settings as lists. An argument overrides a variable, which overrides the default.
    - name: settings
      expression: >-
        variables.containers.map(container, variables.defaults.map(name, [
        [variables.defaults[name]] +
        container.?env.orValue([]).filter(each, each.name == name).map(each,
        each.?valueFrom.?secretKeyRef.or(each.?valueFrom.?configMapKeyRef).optMap(source, source.name + '/' + source.key)
        .orValue(each.?value.orValue(''))).filter(text, text != '') +
        (container.?command.orValue([]) + container.?args.orValue([])).map(word, string(word)).join(' ')
        .findAll('--' + name.lowerAscii().replace('_', '-') + '[= ][^ ]*').map(option, option.substring(size(name) + 3))
        ].map(values, values[size(values) - 1].split(',').map(item, name + '=' + item.trim()))[0]))
    # The names of the settings that differ. The order of addresses does not matter.
    - name: differences
      expression: >-
        variables.settings[0].filter(old, !variables.settings[1].exists(new, sets.equivalent(old, new)))
        .map(old, old[0].split('=')[0])
    - name: usesLeases
      expression: "['LOCK_MODE=kubernetes'] in variables.settings[1]"
    - name: changes
      expression: variables.differences.filter(name, name != 'CERTIFICATE_MODE' || variables.usesLeases)
    # A permission counts only in the update that adds it. Helm's also names the generation that it replaces.
    - name: isAllowed
      expression: >-
        !oldObject.metadata.?labels[?'{{ $label }}'].hasValue() &&
        object.metadata.?labels[?'{{ $label }}'].orValue('') in ['true', string(oldObject.metadata.generation)]
  validations:
    - expression: size(variables.changes) == 0 || variables.isAllowed
      messageExpression: >-
        'this changes the store of {{ .name }} (' + variables.changes.join(', ') + '), so two Pods could hold one key. ' +
        'Keep the earlier values, or stop all guarded Pods and set store.allowChange=true together with the change. ' +
        'Without the chart, give this Deployment the label {{ $label }}: "true" instead' +
        (oldObject.metadata.?labels[?'{{ $label }}'].hasValue()
        ? '. The present permission is used up: first apply the earlier values without it' : '')
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-store
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-store
  validationActions: [Deny]
---
# Manifests without the rights for Leases, such as the Kustomize bases, would otherwise cut off the webhook that the
# policy above keeps on Leases.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-lease-rights
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchLabels:
        app.kubernetes.io/name: {{ .name }}
        {{ include "hippocampus.usesLeasesLabel" . }}: "true"
    resourceRules:
      - apiGroups: ["", rbac.authorization.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [clusterroles, roles, services]
        scope: "*"
  validations:
    - expression: >-
        request.kind.kind == 'Service' ? dyn(object).spec.?ports.orValue([]).exists(port, port.port == 9444)
        : dyn(object).rules != null && dyn(object).rules.exists(rule,
        (request.kind.kind == 'Role' ? 'leases' : 'tokenreviews') in rule.?resources.orValue([]))
      message: >-
        {{ .name }} keeps its locks in Leases, and this would stop their holders: first change the store with the
        chart, without store.dropLeaseRights, or uninstall the hook
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-lease-rights
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-lease-rights
  validationActions: [Deny]
{{- end }}

{{/* The variables that select the store, with the program's defaults, as a YAML map. */}}
{{- define "hippocampus.storeDefaults" -}}
LOCK_MODE: redlock
KEY_PREFIX: ""
REDIS_ADDRESSES: 127.0.0.1:6379
QUEUE_REDIS_ADDRESS: 127.0.0.1:6379
ETCD_ADDRESSES: 127.0.0.1:2379
CERTIFICATE_MODE: files
{{- end }}

{{/* Marks the roles and the Service of a webhook whose store is kubernetes. */}}
{{- define "hippocampus.usesLeasesLabel" -}}
hippocampus.kaidotio.github.io/uses-leases
{{- end }}

{{/* An annotation would not do, because `kubectl rollout undo` restores those. */}}
{{- define "hippocampus.allowChangeLabel" -}}
hippocampus.kaidotio.github.io/allow-store-change
{{- end }}

{{/*
The value of that label, or nothing. Helm names the installed generation, so that a rollback to this revision
permits nothing. `helm template` skips lookups.
*/}}
{{- define "hippocampus.allowChange" -}}
{{- if .Values.store.allowChange }}
  {{- $installed := lookup "apps/v1" "Deployment" .name .name }}
  {{- if not (lookup "v1" "Namespace" "" "kube-system") }}
    {{- "true" }}
  {{- else if and $installed (not (hasKey ($installed.metadata.labels | default dict) (include "hippocampus.allowChangeLabel" .))) }}
    {{- $installed.metadata.generation | int64 }}
  {{- else }}
    {{- "used" }}
  {{- end }}
{{- end }}
{{- end }}
