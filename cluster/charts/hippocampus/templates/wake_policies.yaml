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
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: metadata
      expression: "[dyn(object).metadata, dyn(oldObject).metadata]"
    - name: annotations
      expression: "[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]"
  validations:
    - expression: >-
        oldObject.spec.template.?metadata.?annotations[?'{{ .name }}.kaidotio.github.io/{{ .guard }}'].orValue('') == 'true'
      message: {{ .name }} may wake only the controllers of guarded Pods
      reason: Forbidden
    - expression: >-
        object.spec == oldObject.spec &&
        variables.metadata.all(fields, fields.all(name, name in ['annotations', 'managedFields'] ||
        (name in variables.metadata[0] && name in variables.metadata[1] &&
        variables.metadata[0][name] == variables.metadata[1][name]))) &&
        variables.annotations.all(fields, fields.all(name, name == 'hippocampus.kaidotio.github.io/woken-at' ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: {{ .name }} may change only the annotation hippocampus.kaidotio.github.io/woken-at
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
