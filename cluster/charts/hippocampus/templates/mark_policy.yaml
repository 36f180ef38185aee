{{- include "hippocampus.forEachHook" (list . "hippocampus.mark_policy") }}
{{- define "hippocampus.mark_policy" -}}
{{- $domain := print .name ".kaidotio.github.io" -}}
# Only the webhook may set its marks: the labels, annotations and scheduling gate that its watches and the other
# policies trust.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-marks
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    # A request for the status can also change the metadata, and a Binding's metadata is copied to its Pod.
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods, pods/binding, bindings]
        scope: "*"
      - apiGroups: [batch]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [jobs]
        scope: "*"
      - apiGroups: ["", batch]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods, pods/*, jobs, jobs/*]
        scope: "*"
  matchConditions:
    - name: not-an-excluded-namespace
      expression: "!(request.namespace in ['kube-system', '{{ .name }}'])"
    # An overlay can move the webhook, and a tenant can give a service account the same name. A right tells them apart.
    - name: not-by-the-webhook
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$') ||
        !authorizer.group('admissionregistration.k8s.io').resource('mutatingwebhookconfigurations')
        .name('{{ .name }}').check('patch').allowed()
  variables:
    - name: kind
      expression: request.kind.kind
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: oldLabels
      expression: oldObject.metadata.?labels.orValue({})
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: oldObject.metadata.?annotations.orValue({})
    - name: queue
      expression: "'{{ $domain }}/queue'"
    - name: requeuedAt
      expression: "'hippocampus.kaidotio.github.io/requeued-at'"
    - name: key
      expression: "'{{ $domain }}/key'"
    - name: isGuarded
      expression: >-
        variables.kind == 'Job'
        ? object.spec.template.?metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].orValue('') == 'true'
        : variables.annotations[?'{{ $domain }}/{{ .guard }}'].orValue('') == 'true' &&
        !('kubernetes.io/config.mirror' in variables.annotations)
    - name: isWaitingJob
      expression: >-
        variables.kind == 'Job' && variables.isGuarded && object.spec.?suspend.orValue(false) &&
        variables.labels[?variables.queue].orValue('') == 'waiting'
  validations:
    # The webhook recomputes the marks of a guarded Pod, and removes those of other objects. A waiting Job looks the
    # same whether the webhook has seen it or not. The off switch gives unguarded Pods the label `holder`.
    - expression: >-
        request.operation != 'CREATE' || (variables.kind == 'Pod' && variables.isGuarded) ||
        {{ include "hippocampus.ownLabels" . }}.all(name,
        !(name in variables.labels) || (name == variables.queue && variables.isWaitingJob))
      message: >-
        only {{ .name }} may set the labels managed, lock-id, queue and condition of {{ $domain }}: remove them from
        the manifest or the Pod template, or try again once the webhook is ready
      reason: Forbidden
    # The Pod is not visible here. Some schedulers, such as Volcano, repeat its annotations.
    - expression: >-
        variables.kind != 'Binding' ||
        (!('{{ $domain }}/holder' in variables.labels) &&
        (!variables.annotations.exists(name, name.startsWith('{{ $domain }}/')) ||
        authorizer.group('').resource('pods').subresource('binding').check('create').allowed()))
      message: only {{ .name }} may set the labels and annotations of {{ $domain }} in a Binding
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' ||
        (({{ include "hippocampus.ownLabels" . }} + ['{{ $domain }}/holder']).all(name,
        variables.labels[?name] == variables.oldLabels[?name] ||
        (name == variables.queue && !(name in variables.labels))) &&
        ['bypassed-proxies', 'fencing-token', 'idle-since', 'queued-at', 'resolv-conf', 'resolved-commands']
        .map(name, '{{ $domain }}/' + name).all(name,
        variables.annotations[?name] == variables.oldAnnotations[?name] ||
        (name in ['{{ $domain }}/idle-since', '{{ $domain }}/queued-at'] &&
        !(name in variables.annotations) && !(variables.queue in variables.labels))))
      message: >-
        only {{ .name }} may change the labels and annotations that it sets: of those, you can remove only the label
        {{ $domain }}/queue
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' || !(variables.queue in variables.labels) ||
        (variables.kind == 'Job'
        ? variables.isGuarded || object.spec.template == oldObject.spec.template
        : object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == variables.queue) ||
        !oldObject.spec.?schedulingGates.orValue([]).exists(gate, gate.name == variables.queue))
      message: >-
        only {{ .name }} may end the wait of a Pod or a Job: to take it out of the queue, remove its label
        {{ $domain }}/queue
      reason: Forbidden
    # Both hooks set this annotation. An old time would give a Job the hourly try, ahead of all others.
    - expression: >-
        request.operation == 'CREATE' || !(variables.queue in variables.labels) ||
        !(variables.requeuedAt in variables.annotations) ||
        variables.annotations[?variables.requeuedAt] == variables.oldAnnotations[?variables.requeuedAt] ||
        (request.userInfo.username.matches('^system:serviceaccount:[^:]+:[a-z-]+-pod-hook$') &&
        authorizer.group('admissionregistration.k8s.io').resource('mutatingwebhookconfigurations')
        .name(request.userInfo.username.split(':')[3]).check('patch').allowed())
      message: only the hooks may set the annotation hippocampus.kaidotio.github.io/requeued-at, but you can remove it
      reason: Forbidden
    # The webhook would no longer find the Job or the Pod in any queue, and it would wait forever.
    - expression: >-
        request.operation == 'CREATE' || variables.kind != 'Job' || !(variables.queue in variables.labels) ||
        object.spec.template.?metadata.?annotations[?variables.key].orValue('') != '' ||
        oldObject.spec.template.?metadata.?annotations[?variables.key].orValue('') == ''
      message: >-
        a Job in the queue of {{ .name }} needs the annotation {{ $domain }}/key: to take it out of the queue,
        remove its label {{ $domain }}/queue
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' || variables.kind != 'Pod' ||
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == variables.queue) ||
        ((variables.isGuarded || variables.oldAnnotations[?'{{ $domain }}/{{ .guard }}'].orValue('') != 'true') &&
        (variables.annotations[?variables.key].orValue('') != '' || variables.oldAnnotations[?variables.key].orValue('') == ''))
      message: >-
        a Pod in the queue of {{ .name }} needs the annotations {{ .guard }} and key of {{ $domain }}: to take it
        out of the queue, remove its label and its scheduling gate {{ $domain }}/queue
      reason: Forbidden
    # The webhook sees only new Pods, and trusts these annotations in the store API and in its watch.
    - expression: >-
        request.operation == 'CREATE' || variables.kind != 'Pod' ||
        (variables.isGuarded
        ? variables.oldAnnotations[?'{{ $domain }}/{{ .guard }}'].orValue('') == 'true' &&
        variables.annotations[?variables.key] == variables.oldAnnotations[?variables.key]
        : !('{{ $domain }}/managed' in variables.labels) || !(variables.key in variables.annotations) ||
        variables.annotations[?variables.key] == variables.oldAnnotations[?variables.key])
      message: >-
        an existing Pod cannot become guarded by {{ .name }} or change its key: change the Pod template,
        or replace the Pod
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-marks
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-marks
  validationActions: [Deny]
{{- end }}

{{/* A CEL list of the labels that only an admitted Pod or Job has, as in CopiedMarks.swift. */}}
{{- define "hippocampus.ownLabels" -}}
['managed', 'lock-id', 'queue', 'condition'].map(name, '{{ .name }}.kaidotio.github.io/' + name)
{{- end }}
