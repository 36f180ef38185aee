{{- include "hippocampus.forEachHook" (list . "hippocampus.certificate_policies") }}
{{- define "hippocampus.certificate_policies" -}}
{{- if eq .Values.certificates "self-managed" }}
# RBAC cannot limit `patch` to one field. Without this policy, the webhook's service account could
# have every object in the cluster sent to it, and change them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-ca-bundle
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [mutatingwebhookconfigurations]
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username == 'system:serviceaccount:{{ .name }}:{{ .name }}'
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
        [a.clientConfig, b.clientConfig].all(fields, fields.all(name, name == 'caBundle' ||
        (name in a.clientConfig && name in b.clientConfig && a.clientConfig[name] == b.clientConfig[name]))))))
      message: {{ .name }} may change only caBundle
      reason: Forbidden
---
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
{{- range list "ca-bundle" "secret" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $.name }}-{{ . }}
  labels: {{- include "hippocampus.labels" $ | nindent 4 }}
spec:
  policyName: {{ $.name }}-{{ . }}
  validationActions: [Deny]
{{- end }}
{{- end }}
{{- end }}
