{{- include "hippocampus.forEachHook" (list . "hippocampus.sidecar_account") }}
{{- define "hippocampus.sidecar_account" -}}
{{- if eq .Values.store.type "kubernetes" }}
# The webhook gives sidecars tokens of this account, so that they do not depend on their Pods' accounts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}-sidecar
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- if eq .key "exactlyOne" }}
---
# Lets a holder renew its lock while the webhook is out of reach. The policy below limits this right,
# and the webhook issues no token that has it unless that policy is enforced.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .name }}-sidecar
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .name }}-sidecar
  namespace: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .name }}-sidecar
subjects:
  - kind: ServiceAccount
    name: {{ .name }}-sidecar
    namespace: {{ .name }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-renewal
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .name }}
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [leases]
  matchConditions:
    - name: by-a-sidecar
      expression: request.userInfo.username == 'system:serviceaccount:{{ .name }}:{{ .name }}-sidecar'
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    - name: renewers
      expression: oldObject.metadata.?annotations[?'hippocampus.kaidotio.github.io/renewers'].orValue('').split(',')
  validations:
    # The webhook recognizes this message.
    - expression: >-
        request.userInfo.?extra[?'authentication.kubernetes.io/credential-id'].orValue([])
        .exists(id, id != '' && id in variables.renewers)
      message: only the lock's holder may renew this Lease
      reason: Forbidden
    - expression: >-
        !('managedFields' in variables.new.metadata) &&
        [variables.new.metadata, variables.old.metadata].all(fields, fields.all(name,
        name == 'managedFields' ||
        (name in variables.new.metadata && name in variables.old.metadata &&
        variables.new.metadata[name] == variables.old.metadata[name]))) &&
        [variables.new.spec, variables.old.spec].all(fields, fields.all(name,
        name in variables.new.spec && name in variables.old.spec &&
        (name == 'renewTime' || variables.new.spec[name] == variables.old.spec[name]))) &&
        timestamp(variables.new.spec.renewTime) > timestamp(variables.old.spec.renewTime)
      message: a sidecar may only move renewTime forward
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-renewal
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-renewal
  validationActions: [Deny]
---
# A sidecar that floods the API server delays only direct renewals, and not those through the webhook.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: {{ .name }}-sidecar
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 2
    lendablePercent: 0
    borrowingLimitPercent: 0
    limitResponse:
      type: Queue
      queuing:
        queues: 1
        handSize: 1
        queueLengthLimit: 500
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: {{ .name }}-sidecar
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  priorityLevelConfiguration:
    name: {{ .name }}-sidecar
  matchingPrecedence: 1000
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: {{ .name }}-sidecar
            namespace: {{ .name }}
      resourceRules:
        - apiGroups: ["*"]
          resources: ["*"]
          verbs: ["*"]
          namespaces: ["*"]
          clusterScope: true
      nonResourceRules:
        - nonResourceURLs: ["*"]
          verbs: ["*"]
{{- end }}
{{- end }}
{{- end }}
