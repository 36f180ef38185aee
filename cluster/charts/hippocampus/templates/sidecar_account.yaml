{{- include "hippocampus.forEachHook" (list . "hippocampus.sidecar_account") }}
{{- /* There are several, so that API Priority and Fairness can tell namespaces apart. The webhook knows their number. */}}
{{- define "hippocampus.sidecarAccounts" -}}
{{- $accounts := list }}
{{- range until 17 }}
{{- $accounts = append $accounts (printf "%s-sidecar-%d" $.name .) }}
{{- end }}
{{- toJson $accounts }}
{{- end }}
{{- define "hippocampus.sidecar_account" -}}
{{- if .hasLeaseRights }}
{{- $accounts := include "hippocampus.sidecarAccounts" . | fromJsonArray }}
{{- range $index, $account := $accounts }}
{{- if $index }}
---
{{- else }}
# The webhook gives sidecars tokens of these accounts, so that they do not depend on their Pods' accounts.
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  namespace: {{ $.name }}
  labels: {{- include "hippocampus.labels" $ | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
---
# Lets a holder renew its lock, or release its lock or permit, while the webhook is out of reach. The
# policy below limits this right, and the webhook revokes all tokens unless that policy is enforced.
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
  {{- range $accounts }}
  - { kind: ServiceAccount, name: {{ . }}, namespace: {{ $.name }} }
  {{- end }}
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
        scope: "*"
  matchConditions:
    - name: by-a-sidecar
      expression: request.userInfo.username.startsWith('system:serviceaccount:{{ .name }}:{{ .name }}-sidecar')
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    - name: renewers
      expression: oldObject.metadata.?annotations[?'hippocampus.kaidotio.github.io/renewers'].orValue('').split(',')
    - name: credential
      expression: (request.userInfo.?extra[?'authentication.kubernetes.io/credential-id'].orValue([]) + [''])[0]
    # The annotation in which this sidecar names the token that it has released.
    - name: mark
      expression: "'released.hippocampus.kaidotio.github.io/' + variables.credential.replace('JTI=', '')"
    - name: annotations
      expression: "[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]"
  validations:
    # The webhook recognizes this message.
    - expression: variables.credential != '' && variables.credential in variables.renewers
      message: only a holder may change this Lease
      reason: Forbidden
    - expression: >-
        !('managedFields' in variables.new.metadata) &&
        [variables.new.metadata, variables.old.metadata].all(fields, fields.all(name,
        name in ['managedFields', 'annotations'] ||
        (name in variables.new.metadata && name in variables.old.metadata &&
        variables.new.metadata[name] == variables.old.metadata[name]))) &&
        variables.annotations.all(fields, fields.all(name,
        name == variables.mark ? size(fields[name]) <= 64 :
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name]))) &&
        [variables.new.spec, variables.old.spec].all(fields, fields.all(name,
        name in variables.new.spec && name in variables.old.spec &&
        (name == 'renewTime' || variables.new.spec[name] == variables.old.spec[name])))
        {{- /* A semaphore's time means nothing, and its holders' clocks must not block each other's releases. */}}
        {{- if eq .key "exactlyOne" }} &&
        timestamp(variables.new.spec.renewTime) > timestamp(variables.old.spec.renewTime)
        {{- end }}
      message: a sidecar may only move renewTime forward, and mark its own release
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
# Without this policy, the webhook's service account could get tokens that outlive the deletion of the Secret.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-token
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .name }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [serviceaccounts/token]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username == 'system:serviceaccount:{{ .name }}:{{ .name }}'
  validations:
    - expression: >-
        object.spec.?boundObjectRef.?kind.orValue('') == 'Secret' &&
        object.spec.?boundObjectRef.?name.orValue('') == '{{ .name }}-tokens'
      message: {{ .name }} may request only tokens that are bound to the Secret {{ .name }}-tokens
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-token
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-token
  validationActions: [Deny]
---
# A sidecar that floods the API server delays only the direct renewals of its own account, and not
# those through the webhook.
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
        queues: 128
        handSize: 2
        queueLengthLimit: 250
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
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        {{- range $accounts }}
        - { kind: ServiceAccount, serviceAccount: { name: {{ . }}, namespace: {{ $.name }} } }
        {{- end }}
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
