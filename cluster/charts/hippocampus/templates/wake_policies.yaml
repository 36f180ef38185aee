{{- include "hippocampus.forEachHook" (list . "hippocampus.wake_policies") }}
{{- define "hippocampus.wake_policies" -}}
# RBAC cannot limit `patch` to one annotation. Without this policy, the webhook's service account could
# run anything in any namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-wake
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ["", apps, batch]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [daemonsets, jobs, jobs/status, replicasets, replicationcontrollers, statefulsets]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: metadata
      expression: "[dyn(object).metadata, dyn(oldObject).metadata]"
    - name: annotations
      expression: "[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]"
    - name: labels
      expression: "[object.metadata.?labels.orValue({}), oldObject.metadata.?labels.orValue({})]"
    - name: specs
      expression: "[dyn(object).spec, dyn(oldObject).spec]"
    - name: statuses
      expression: "[dyn(object).status, dyn(oldObject).status]"
    - name: isStatus
      expression: request.?subResource.orValue('') == 'status'
    - name: queue
      expression: "'{{ .name }}.kaidotio.github.io/queue'"
    - name: state
      expression: object.metadata.?labels[?'{{ .name }}.kaidotio.github.io/queue'].orValue('')
    - name: oldState
      expression: oldObject.metadata.?labels[?'{{ .name }}.kaidotio.github.io/queue'].orValue('')
    - name: isSuspended
      expression: dyn(object).spec.?suspend.orValue(false) == true
    - name: wasSuspended
      expression: dyn(oldObject).spec.?suspend.orValue(false) == true
    # The Job stays suspended if another hook still holds it.
    - name: admits
      expression: variables.oldState == 'waiting' && variables.state == 'admitted' && variables.wasSuspended
    - name: marksStarted
      expression: >-
        variables.oldState in ['waiting', 'admitted'] && variables.state == 'started' &&
        !variables.wasSuspended && !variables.isSuspended
    # A Job that its owner has suspended must not return to the queue, from where the webhook could resume it.
    - name: suspendsAgain
      expression: >-
        variables.oldState in ['waiting', 'admitted'] && variables.state == 'waiting' && variables.isSuspended &&
        (!variables.wasSuspended || (variables.oldState == 'admitted' && variables.labels[1].exists(name,
        name.endsWith('-pod-hook.kaidotio.github.io/queue') && variables.labels[1][name] == 'waiting')))
    - name: leavesToKueue
      expression: variables.state == '' && 'kueue.x-k8s.io/queue-name' in variables.labels[1] && object.spec == oldObject.spec
    # A Job takes one of those steps in the webhook's own queue, and only its label and `suspend` change.
    - name: movesJob
      expression: >-
        request.resource.resource == 'jobs' && !variables.isStatus &&
        (variables.admits || variables.marksStarted || variables.suspendsAgain || variables.leavesToKueue) &&
        variables.labels.all(fields, fields.all(name, name == variables.queue ||
        (name in variables.labels[0] && name in variables.labels[1] &&
        variables.labels[0][name] == variables.labels[1][name]))) &&
        variables.specs.all(fields, fields.all(name, name == 'suspend' ||
        (name in variables.specs[0] && name in variables.specs[1] &&
        variables.specs[0][name] == variables.specs[1][name])))
    # The label says which revision a Deployment can fall back to.
    - name: marksAvailable
      expression: >-
        request.resource.resource == 'replicasets' &&
        variables.labels.all(fields, fields.all(name, name == 'hippocampus.kaidotio.github.io/available-revision' ||
        (name in variables.labels[0] && name in variables.labels[1] &&
        variables.labels[0][name] == variables.labels[1][name])))
    - name: ownAnnotations
      expression: >-
        ['hippocampus.kaidotio.github.io/woken-at'] + (request.resource.resource == 'jobs' && variables.oldState != ''
        ? {{ include "hippocampus.queueTimes" . }} : [])
  validations:
    - expression: >-
        oldObject.spec.template.?metadata.?annotations[?'{{ .name }}.kaidotio.github.io/{{ .guard }}'].orValue('') == 'true'
      message: {{ .name }} may wake only the controllers of guarded Pods
      reason: Forbidden
    - expression: >-
        (object.spec == oldObject.spec || variables.movesJob) &&
        variables.metadata.all(fields, fields.all(name, name in ['annotations', 'managedFields'] ||
        (name in ['generation', 'labels'] && variables.movesJob) || (name == 'labels' && variables.marksAvailable) ||
        (name in variables.metadata[0] && name in variables.metadata[1] &&
        variables.metadata[0][name] == variables.metadata[1][name]))) &&
        variables.annotations.all(fields, fields.all(name, name in variables.ownAnnotations ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: >-
        {{ .name }} may change only the annotation hippocampus.kaidotio.github.io/woken-at, label a ReplicaSet as
        available, resume the Jobs that it has queued,
        note their times, leave them to Kueue, and suspend them again until it has marked them as started
      reason: Forbidden
    - expression: >-
        !variables.isStatus ||
        (variables.oldState == 'waiting' && variables.wasSuspended && !has(dyn(object).status.startTime) &&
        variables.statuses.all(fields, fields.all(name, name == 'startTime' ||
        (name in variables.statuses[0] && name in variables.statuses[1] &&
        variables.statuses[0][name] == variables.statuses[1][name]))))
      message: {{ .name }} may only remove the start time from the status of a Job that waits in its queue
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-wake
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-wake
  validationActions: [Deny]
{{- end }}

{{/* A CEL list of the annotations in which the queue keeps its times, as in QueueTimes.swift. */}}
{{- define "hippocampus.queueTimes" -}}
['{{ .name }}.kaidotio.github.io/idle-since', 'hippocampus.kaidotio.github.io/requeued-at']
{{- end }}
