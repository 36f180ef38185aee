{{- include "hippocampus.forEachHook" (list . "hippocampus.removal_policy") }}
{{- define "hippocampus.removal_policy" -}}
{{- $domain := print .name ".kaidotio.github.io" }}
# The webhook makes an update that removes or changes a Deployment's key stop the holders first. The API server
# ignores a failure of that call.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-removal
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments]
        scope: "*"
  variables:
    - name: wasGuarded
      expression: >-
        !(request.namespace in ['kube-system', '{{ .name }}']) &&
        oldObject.spec.template.?metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].orValue('') == 'true'
  validations:
    - expression: >-
        !variables.wasGuarded ||
        object.spec.strategy.type == 'Recreate' || oldObject.status.?replicas.orValue(0) == 0 ||
        ['{{ $domain }}/{{ .guard }}', '{{ $domain }}/key'].all(name,
        object.spec.template.?metadata.?annotations[?name] == oldObject.spec.template.metadata.annotations[?name])
      message: >-
        {{ .name }} did not respond, so the new Pod would start beside the holder: to remove or change the key
        now, set spec.strategy to type Recreate in the same update
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-removal
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-removal
  validationActions: [Deny]
{{- end }}
