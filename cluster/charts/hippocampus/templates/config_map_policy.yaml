{{- include "hippocampus.forEachHook" (list . "hippocampus.config_map_policy") }}
{{- define "hippocampus.config_map_policy" -}}
# RBAC cannot limit a right to a prefix. Without this policy, the webhook's service account could change an
# administrator's limits, and the CAs that the webhook trusts.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-config-map
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [configmaps]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  validations:
    # A finalizer would keep an administrator from deleting forged entries.
    - expression: object.metadata.name.startsWith('{{ .name }}-images.') && !has(object.metadata.finalizers)
      message: {{ .name }} may write only the ConfigMaps {{ .name }}-images.NAMESPACE, without finalizers
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-config-map
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-config-map
  validationActions: [Deny]
{{- end }}
