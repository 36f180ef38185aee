{{- include "hippocampus.forEachHook" (list . "hippocampus.ownership_policies") }}
{{- define "hippocampus.ownership_policies" -}}
# RBAC cannot limit a right to the objects that an account has created. Without this policy, the webhook's service
# account could change any Event, or report in the name of a kubelet.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-events
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    # Most components use the core API for Events, which the webhook cannot write.
    matchPolicy: Exact
    resourceRules:
      - apiGroups: [events.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [events]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  validations:
    - expression: >-
        [dyn(object), dyn(oldObject)].all(event, event == null ||
        event.?reportingController.orValue('') == '{{ .name }}.kaidotio.github.io/webhook' &&
        event.?deprecatedSource.?component.orValue('') == '' && event.?deprecatedSource.?host.orValue('') == '')
      message: {{ .name }} may write only Events that {{ .name }}.kaidotio.github.io/webhook reports
      reason: Forbidden
    - expression: "!has(dyn(object).metadata.finalizers) && !has(dyn(object).metadata.ownerReferences)"
      message: {{ .name }} may give an Event no finalizer and no owner
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-events
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-events
  validationActions: [Deny]
{{- if .hasLeaseRights }}
---
# Another's finalizer would outlast the webhook, and keep its namespace from being deleted. The other policies refuse
# finalizers on everything else that the webhook can write.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-finalizers
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    # The kubelets renew their Leases there.
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-node-lease]}
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [leases]
        scope: "*"
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [secrets]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  validations:
    - expression: >-
        object == null || dyn(object).metadata.?finalizers.orValue([]).all(name,
        name == 'hippocampus.kaidotio.github.io/held' ||
        oldObject != null && name in dyn(oldObject).metadata.?finalizers.orValue([]))
      message: {{ .name }} may add only the finalizer hippocampus.kaidotio.github.io/held to a Lease
      reason: Forbidden
    - expression: {{ include "hippocampus.addsNoFinalizer" . }}
      message: {{ .name }} may not delete with an option that adds a finalizer
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-finalizers
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-finalizers
  validationActions: [Deny]
{{- end }}
{{- end }}

{{/* Whether a request lacks the options with which a deletion adds one of the garbage collector's finalizers. */}}
{{- define "hippocampus.addsNoFinalizer" -}}
request.options.?propagationPolicy.orValue('Background') == 'Background' && !request.options.?orphanDependents.orValue(false)
{{- end }}
