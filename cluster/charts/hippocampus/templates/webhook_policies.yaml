{{- include "hippocampus.forEachHook" (list . "hippocampus.webhook_policies") }}
{{- define "hippocampus.webhook_policies" -}}
{{- $writesBundle := eq .Values.certificates "self-managed" -}}
# RBAC cannot limit `patch` to one field. Without this policy, the webhook's service account could
# have every object in the cluster sent to it, and change them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-client-config
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [mutatingwebhookconfigurations]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: >-
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
  validations:
    - expression: >-
        [variables.new.metadata, variables.old.metadata].all(fields, fields.all(name,
        name in ['generation', 'managedFields'] ||
        (name in variables.new.metadata && name in variables.old.metadata &&
        variables.new.metadata[name] == variables.old.metadata[name]))) &&
        has(variables.new.webhooks) &&
        variables.new.webhooks.map(w, w.name) == variables.old.webhooks.map(w, w.name) &&
        variables.new.webhooks.all(a, variables.old.webhooks.all(b, a.name != b.name ||
        ([a, b].all(fields, fields.all(name,
        name == 'clientConfig' || (name in a && name in b && a[name] == b[name]))) &&
        [a.clientConfig, b.clientConfig].all(fields, fields.all(name,
        {{ if $writesBundle }}name == 'caBundle' || {{ end }}(name in a.clientConfig && name in b.clientConfig &&
        (name == 'service' || a.clientConfig[name] == b.clientConfig[name])))) &&
        (!has(a.clientConfig.service) ||
        [a.clientConfig.service, b.clientConfig.service].all(fields, fields.all(name, name == 'path' ||
        (name in a.clientConfig.service && name in b.clientConfig.service &&
        a.clientConfig.service[name] == b.clientConfig.service[name])))))))
      message: {{ .name }} may change only {{ if $writesBundle }}caBundle and {{ end }}the path
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-client-config
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-client-config
  validationActions: [Deny]
{{- end }}
