{{- include "hippocampus.forEachHook" (list . "hippocampus.secret_policies") }}
{{- define "hippocampus.secret_policies" -}}
{{- if or (eq .Values.certificates "self-managed") .hasLeaseRights }}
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
        operations: [CREATE, UPDATE]
        resources: [secrets]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username == 'system:serviceaccount:{{ .name }}:{{ .name }}'
  validations:
    - expression: >-
        object.metadata.name in ['{{ .name }}-certificates', '{{ .name }}-tokens'] &&
        object.type in ['Opaque', 'kubernetes.io/tls']
      message: {{ .name }} may create only the Secret {{ .name }}-certificates or {{ .name }}-tokens, of type Opaque or kubernetes.io/tls
      reason: Forbidden
    - expression: >-
        !object.?immutable.orValue(false) && object.metadata.?finalizers.orValue([]).all(name,
        oldObject != null && name in oldObject.metadata.?finalizers.orValue([]))
      message: {{ .name }} may not add a finalizer to a Secret or make it immutable, because that would delay a revocation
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
