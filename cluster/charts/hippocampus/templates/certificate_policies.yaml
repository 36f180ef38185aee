{{- include "hippocampus.forEachHook" (list . "hippocampus.certificate_policies") }}
{{- define "hippocampus.certificate_policies" -}}
{{- if eq .Values.certificates "self-managed" }}
# RBAC cannot limit `create` to one name. A Secret of another type could request a service account's token.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-secret
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [secrets]
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username == 'system:serviceaccount:{{ .name }}:{{ .name }}'
  validations:
    - expression: object.metadata.name == '{{ .name }}-certificates' && object.type in ['Opaque', 'kubernetes.io/tls']
      message: {{ .name }} may create only the Secret {{ .name }}-certificates, of type Opaque or kubernetes.io/tls
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-secret
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-secret
  validationActions: [Deny]
{{- end }}
{{- end }}
