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
        resources: [daemonsets, jobs, replicasets, replicationcontrollers, statefulsets]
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
    # A Job leaves the webhook's own queue, and only its label and `suspend` change.
    - name: admitsJob
      expression: >-
        request.resource.resource == 'jobs' &&
        variables.labels.map(labels, labels[?'{{ .name }}.kaidotio.github.io/queue'].orValue('')) == ['admitted', 'waiting'] &&
        variables.labels.all(fields, fields.all(name, name == '{{ .name }}.kaidotio.github.io/queue' ||
        (name in variables.labels[0] && name in variables.labels[1] &&
        variables.labels[0][name] == variables.labels[1][name]))) &&
        dyn(oldObject).spec.?suspend.orValue(false) &&
        variables.specs.all(fields, fields.all(name, name == 'suspend' ||
        (name in variables.specs[0] && name in variables.specs[1] &&
        variables.specs[0][name] == variables.specs[1][name])))
  validations:
    - expression: >-
        oldObject.spec.template.?metadata.?annotations[?'{{ .name }}.kaidotio.github.io/{{ .guard }}'].orValue('') == 'true'
      message: {{ .name }} may wake only the controllers of guarded Pods
      reason: Forbidden
    - expression: >-
        (object.spec == oldObject.spec || variables.admitsJob) &&
        variables.metadata.all(fields, fields.all(name, name in ['annotations', 'managedFields'] ||
        (name in ['generation', 'labels'] && variables.admitsJob) ||
        (name in variables.metadata[0] && name in variables.metadata[1] &&
        variables.metadata[0][name] == variables.metadata[1][name]))) &&
        variables.annotations.all(fields, fields.all(name, name == 'hippocampus.kaidotio.github.io/woken-at' ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: {{ .name }} may change only the annotation hippocampus.kaidotio.github.io/woken-at, and resume the Jobs that it has queued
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
