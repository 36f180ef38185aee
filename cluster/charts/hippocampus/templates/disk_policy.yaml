{{- include "hippocampus.forEachHook" (list . "hippocampus.disk_policy") }}
{{- define "hippocampus.disk_policy" -}}
{{- if and (eq .key "exactlyOne") .Values.revokingDrivers }}
# RBAC cannot limit a right to one field. Without this policy, the webhook's service account could change the status
# and the labels of any Node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-disks
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes/status]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: before
      expression: oldObject.status.?volumesInUse.orValue([])
    - name: after
      expression: object.status.?volumesInUse.orValue([])
    - name: attached
      expression: oldObject.status.?volumesAttached.orValue([]).map(each, each.name)
  validations:
    - expression: >-
        oldObject.spec.?taints.orValue([]).exists(taint,
        taint.key == 'node.kubernetes.io/unreachable' && taint.effect == 'NoExecute')
      message: {{ .name }} may change only the status of unreachable nodes
      reason: Forbidden
    # A request for the status can also change the metadata.
    - expression: >-
        [[dyn(object).metadata, dyn(oldObject).metadata], [dyn(object).status, dyn(oldObject).status]].all(pair,
        pair.all(fields, fields.all(name, name in ['managedFields', 'volumesInUse'] ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name]))))
      message: {{ .name }} may change only a node's volumesInUse
      reason: Forbidden
    - expression: >-
        variables.after.all(volume, volume in variables.before) &&
        variables.before.all(volume, volume in variables.after || (volume in variables.attached &&
        {{ toJson .Values.revokingDrivers }}.exists(driver, volume.startsWith('kubernetes.io/csi/' + driver + '^'))))
      message: {{ .name }} may only remove attached volumes of the chart's revokingDrivers from volumesInUse
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-disks
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-disks
  validationActions: [Deny]
{{- end }}
{{- end }}
