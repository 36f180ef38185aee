{{- include "hippocampus.forEachHook" (list . "hippocampus.spread_policy") }}
{{- define "hippocampus.spread_policy" -}}
{{- if and .hasLeaseRights (eq .key "exactlyOne") }}
# Without this policy, the webhook could give its own Pods another image, or its namespace's Secrets.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-spread
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments]
        # The webhook's Role names no other, so the updates of other Deployments need not pay for this policy.
        resourceNames: [{{ .name }}]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: objects
      expression: "[dyn(object), dyn(oldObject)]"
    - name: templates
      expression: variables.objects.map(each, each.spec.template)
    # Pairs of a new and an old map, and for each pair the names of the members that may differ.
    - name: pairs
      expression: >-
        [variables.objects.map(each, each.metadata), variables.objects.map(each, each.spec), variables.templates,
        variables.templates.map(each, each.metadata), variables.templates.map(each, each.metadata.annotations)]
    - name: allowed
      expression: >-
        [['generation', 'managedFields'], ['template'], ['metadata'], ['annotations'], ['hippocampus.kaidotio.github.io/moved-at']]
  validations:
    - expression: >-
        [0, 1, 2, 3, 4].all(index, [variables.pairs[index]].all(pair, pair.all(fields, fields.all(name,
        name in variables.allowed[index] || (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name])))))
      message: {{ .name }} may change only the annotation hippocampus.kaidotio.github.io/moved-at of its Pod template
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
