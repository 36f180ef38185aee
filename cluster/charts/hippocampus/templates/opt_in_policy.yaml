{{- include "hippocampus.forEachHook" (list . "hippocampus.opt_in_policy") }}
{{- define "hippocampus.opt_in_policy" -}}
{{- $domain := print .name ".kaidotio.github.io" }}
{{- $optIn := printf "%s/%s" $domain .guard }}
# Whatever asks for the guard gets it, or is refused.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-opt-in
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
        scope: "*"
      - apiGroups: ["", apps, batch]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [cronjobs, daemonsets, deployments, jobs, replicasets, replicationcontrollers, statefulsets]
        scope: "*"
  matchConditions:
    # The opt-in counts under any prefix, and the key under any that starts with the hook's name. The exact prefix of
    # a variant belongs to another installation.
    - name: names-the-key-or-the-opt-in
      expression: >-
        [dyn(object)].exists(top, [top, top.spec.?template.orValue(top.spec.?jobTemplate.orValue({})),
        top.spec.?jobTemplate.?spec.?template.orValue({})].exists(level, {{ include "hippocampus.namesGuard" . }}) ||
        top.spec.?volumeClaimTemplates.orValue([]).exists(level, {{ include "hippocampus.namesGuard" . }}))
  variables:
    # The new Pod or Pod template, and the old one.
    - name: templates
      expression: >-
        (oldObject == null ? [dyn(object)] : [dyn(object), dyn(oldObject)]).map(each, request.kind.kind == 'Pod' ? each
        : (has(each.spec.jobTemplate) ? each.spec.jobTemplate : each).spec.?template.orValue({}))
    - name: value
      expression: variables.templates[0].?metadata.?annotations[?'{{ $optIn }}'].orValue('')
    - name: keepsTemplate
      expression: request.operation == 'UPDATE' && variables.templates[0] == variables.templates[1]
    - name: isMirrorPod
      expression: request.kind.kind == 'Pod' && object.metadata.?annotations[?'kubernetes.io/config.mirror'].hasValue()
    # A workload that exists keeps getting its Pods. The controllers' user name depends on the cluster, but they may
    # create in every namespace. kubectl also sets an owner, in `create job --from`.
    - name: isFromController
      expression: >-
        dyn(object).metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false) &&
        owner.apiVersion in ['v1', 'apps/v1', 'batch/v1'] && owner.kind in ['CronJob', 'DaemonSet', 'Deployment', 'Job',
        'ReplicaSet', 'ReplicationController', 'StatefulSet']) &&
        !dyn(request.options).?fieldManager.orValue('').startsWith('kubectl') &&
        authorizer.group(request.resource.group).resource(request.resource.resource).check('create').allowed()
    - name: isExempt
      expression: variables.keepsTemplate || variables.isMirrorPod || variables.isFromController
  validations:
    - expression: variables.value in ['true', 'false'] || variables.isExempt
      message: >-
        this names the key or the opt-in of {{ .name }}, but would not be guarded: set {{ $optIn }} to
        "true" or "false", spelled exactly so, in the annotations of the Pod or the Pod template
      reason: Forbidden
    - expression: variables.value != 'true' || !(request.namespace in ['kube-system', '{{ .name }}']) || variables.isExempt
      message: >-
        Pods in kube-system and {{ .name }} cannot be guarded: use another namespace, or set {{ $optIn }} to "false"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-opt-in
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-opt-in
  validationActions: [Deny]
{{- end }}

{{/* Whether the annotations or labels of the CEL variable `level` name the hook's key or opt-in. */}}
{{- define "hippocampus.namesGuard" -}}
has(level.metadata) &&
        [level.metadata.?annotations.orValue({}), level.metadata.?labels.orValue({})].exists(names, names.exists(name,
        (name.lowerAscii().endsWith('/{{ .guard }}') || name.lowerAscii() == '{{ .guard }}' ||
        (name.startsWith('{{ .name }}') && name.lowerAscii().endsWith('/key'))) &&
        !name.contains('.{{ .name }}.kaidotio.github.io/')))
{{- end }}
