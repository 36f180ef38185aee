{{- include "hippocampus.forEachHook" (list . "hippocampus.spread_policy") }}
{{- define "hippocampus.spread_policy" -}}
{{- if and (eq .Values.store.type "kubernetes") (eq .key "exactlyOne") }}
# Without this policy, the webhook could evict any Pod in its namespace, such as a Redis server.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-spread
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  validations:
    # An Eviction has only the Pod's name. A Deployment adds two words without vowels to its own.
    - expression: request.name.matches('^{{ .name }}-[^aeiou-]+-[^aeiou-]{5}$')
      message: {{ .name }} may evict only its own replicas
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-spread
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-spread
  validationActions: [Deny]
{{- end }}
{{- end }}
