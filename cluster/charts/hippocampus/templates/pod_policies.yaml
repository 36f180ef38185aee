{{- include "hippocampus.forEachHook" (list . "hippocampus.pod_policies") }}
{{- define "hippocampus.pod_policies" -}}
# A safety net: rejects a guarded Pod that has no sidecar, for example because another webhook
# removed it or this webhook's configuration is missing, or that has a container without its
# supervisor. Also rejects a new image for a container whose command the webhook took from the old
# image.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - pods
        scope: Namespaced
  matchConditions:
    - name: not-an-excluded-namespace
      expression: "!(request.namespace in ['kube-system', '{{ .name }}'])"
    - name: guarded
      expression: >-
        has(object.metadata.annotations) &&
        '{{ .name }}.kaidotio.github.io/{{ .guard }}' in object.metadata.annotations &&
        object.metadata.annotations['{{ .name }}.kaidotio.github.io/{{ .guard }}'] == 'true'
    - name: not-a-mirror-pod
      expression: >-
        !has(object.metadata.annotations) ||
        !('kubernetes.io/config.mirror' in object.metadata.annotations)
  validations:
    - expression: >-
        request.operation == 'UPDATE' ||
        (has(object.spec.initContainers) &&
        object.spec.initContainers.exists(c, c.name == '{{ .guard }}-sidecar')) ||
        object.spec.containers.exists(c, c.name == '{{ .guard }}-sidecar')
      message: >-
        this Pod is annotated {{ .name }}.kaidotio.github.io/{{ .guard }}: "true" but
        has no container {{ .guard }}-sidecar: the {{ .name }} webhook did not see
        it, or another webhook removed the sidecar
      reason: Forbidden
    # The annotation is a JSON object without white space, keyed by container name. In a Pod that runs
    # only once, a new image is how controllers such as Tekton stop a container.
    - expression: >-
        request.operation == 'CREATE' || !has(oldObject.metadata.annotations) ||
        (has(object.spec.restartPolicy) && object.spec.restartPolicy == 'Never') ||
        !('{{ .name }}.kaidotio.github.io/resolved-commands' in oldObject.metadata.annotations) ||
        [oldObject.metadata.annotations['{{ .name }}.kaidotio.github.io/resolved-commands']].all(resolved,
        object.spec.containers.all(c, !resolved.contains('"' + c.name + '":{') ||
        oldObject.spec.containers.exists(old, old.name == c.name && old.image == c.image)) &&
        (!has(object.spec.initContainers) ||
        object.spec.initContainers.all(c, !resolved.contains('"' + c.name + '":{') ||
        oldObject.spec.initContainers.exists(old, old.name == c.name && old.image == c.image))))
      message: >-
        the image of this container cannot be changed in place, because {{ .name }} filled in its
        command for the current image: replace the Pod, or set command in its manifest
      reason: Forbidden
    # The API server ignores a failed reinvocation, so the webhook may not have seen what other
    # webhooks added. The exceptions are the webhook's: the hooks' and known injectors' containers,
    # those in the annotation, and init containers before the sidecar.
    - expression: >-
        request.operation == 'UPDATE' ||
        [has(object.spec.initContainers) ? object.spec.initContainers : []].all(inits,
        [(inits + object.spec.containers).map(c, c.name)].all(names,
        (inits + object.spec.containers).all(c,
        c.name.matches('^(exactly-one|at-least-semaphore)-pod-(sidecar|install|prepare)(-|$)') ||
        c.name.matches('^({{ include "hippocampus.injectedContainers" . }})$') ||
        ('{{ .name }}.kaidotio.github.io/unguarded-containers' in object.metadata.annotations &&
        object.metadata.annotations['{{ .name }}.kaidotio.github.io/unguarded-containers']
        .matches('(^|[,[:space:]])' + c.name + '([,[:space:]]|$)')) ||
        (names.indexOf(c.name) < size(inits) &&
        names.indexOf(c.name) < names.indexOf('{{ .guard }}-sidecar')) ||
        ((has(c.command) ? c.command : []) + (has(c.args) ? c.args : [])).exists(word,
        word.contains('/.hippocampus/{{ .guard }}-sidecar/pod-supervisor')))))
      message: >-
        try again: a container of this Pod is not supervised, because another webhook added or changed it after the
        last successful call to {{ .name }}. If that lasts, name the container in the annotation
        {{ .name }}.kaidotio.github.io/unguarded-containers
      reason: Forbidden
    # For the same reason, a mesh's proxy may have come without the sidecar's exemption from the mesh.
    - expression: >-
        request.operation == 'UPDATE' ||
        ((has(object.spec.initContainers) ? object.spec.initContainers : []) + object.spec.containers).all(c,
        !(c.name in ['istio-proxy', 'linkerd-proxy', 'kuma-sidecar', 'consul-dataplane']) ||
        ('{{ .name }}.kaidotio.github.io/bypassed-proxies' in object.metadata.annotations &&
        object.metadata.annotations['{{ .name }}.kaidotio.github.io/bypassed-proxies'].contains(c.name)))
      message: >-
        try again: this Pod's sidecar is not exempt from its service mesh, because the mesh's proxy was added after the
        last successful call to {{ .name }}
      reason: Forbidden
---
# RBAC cannot limit `patch` to the webhook's labels and gate. Without this policy, the webhook's service account could
# change the image of any Pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-holder-label
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - pods
        scope: Namespaced
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: >-
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: allowed
      expression: "['{{ .name }}.kaidotio.github.io/holder', '{{ .name }}.kaidotio.github.io/condition']"
    # A terminating Pod on a dead node would otherwise block the updates of its Deployment.
    - name: leavesReplicaSet
      expression: >-
        'deletionTimestamp' in dyn(oldObject.metadata) && !('ownerReferences' in dyn(object.metadata)) &&
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner, owner.kind == 'ReplicaSet')
    - name: metadata
      expression: dyn(object.metadata)
    - name: oldMetadata
      expression: dyn(oldObject.metadata)
    - name: labels
      expression: "has(object.metadata.labels) ? object.metadata.labels : {}"
    - name: oldLabels
      expression: "has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}"
    - name: annotations
      expression: "[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]"
    - name: specs
      expression: "[dyn(object).spec, dyn(oldObject).spec]"
    - name: gates
      expression: variables.specs.map(spec, spec.?schedulingGates.orValue([]).map(gate, gate.name))
    - name: removesGate
      expression: >-
        '{{ .name }}.kaidotio.github.io/queue' in variables.gates[1] &&
        variables.gates[0] == variables.gates[1].filter(name, name != '{{ .name }}.kaidotio.github.io/queue')
    {{- if eq .key "exactlyOne" }}
    - name: removesDiskGate
      expression: >-
        '{{ .name }}.kaidotio.github.io/disks' in variables.gates[1] &&
        variables.gates[0] == variables.gates[1].filter(name, name != '{{ .name }}.kaidotio.github.io/disks')
    {{- end }}
    # The API server lets only a gated Pod's node affinity change, and only so that fewer nodes match.
    - name: placesPod
      expression: variables.removesGate && !('{{ .name }}.kaidotio.github.io/queue' in variables.oldLabels)
    # Only the kubelet can report that the sidecar has found its Pod outdated.
    - name: isOutdatedOfJob
      expression: >-
        variables.oldMetadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Job') &&
        dyn(oldObject).status.?initContainerStatuses.orValue([]).exists(each, each.name == '{{ .guard }}-sidecar' &&
        43 in [each.?state.?terminated.?exitCode.orValue(0), each.?lastState.?terminated.?exitCode.orValue(0)])
  validations:
    - expression: "'{{ .name }}.kaidotio.github.io/managed' in variables.oldLabels"
      message: {{ .name }} may change only Pods that have its sidecar
      reason: Forbidden
    - expression: >-
        (object.spec == oldObject.spec || variables.specs.all(fields, fields.all(name,
        (name == 'schedulingGates' && variables.removesGate) || (name == 'activeDeadlineSeconds' && variables.isOutdatedOfJob) ||
        (name == 'affinity' && variables.placesPod) ||
        {{- if eq .key "exactlyOne" }}
        (name in ['schedulingGates', 'affinity'] && variables.removesDiskGate) ||
        {{- end }}
        (name in variables.specs[0] && name in variables.specs[1] &&
        variables.specs[0][name] == variables.specs[1][name])))) &&
        [variables.metadata, variables.oldMetadata].all(fields, fields.all(name,
        name in ['annotations', 'labels', 'managedFields'] || (name == 'ownerReferences' && variables.leavesReplicaSet) ||
        (name == 'generation' && object.spec != oldObject.spec) ||
        (name in variables.metadata && name in variables.oldMetadata &&
        variables.metadata[name] == variables.oldMetadata[name]))) &&
        [variables.labels, variables.oldLabels].all(labels, labels.all(name,
        name in variables.allowed || (name == '{{ .name }}.kaidotio.github.io/queue' && variables.removesGate) ||
        (name in variables.labels && name in variables.oldLabels &&
        variables.labels[name] == variables.oldLabels[name]))) &&
        variables.annotations.all(fields, fields.all(name, name in {{ include "hippocampus.queueTimes" . }} ||
        name == 'hippocampus.kaidotio.github.io/woken-at' ||
        (name == 'hippocampus.kaidotio.github.io/volume-node' && variables.placesPod) ||
        {{- if eq .key "exactlyOne" }}
        (name == '{{ .name }}.kaidotio.github.io/excluded-nodes' && variables.removesDiskGate) ||
        {{- end }}
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: {{ .name }} may change only the labels holder and condition of {{ .name }}.kaidotio.github.io, note the queue's times and a wake, remove its own scheduling gate, choose that Pod's node, and fail an outdated Pod of a Job
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-holder-label
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-holder-label
  validationActions:
    - Deny
{{- end }}

{{/* A pattern for the names in InjectedContainers.swift. A test compares the two. */}}
{{- define "hippocampus.injectedContainers" -}}
{{ list
  "istio-(proxy|init|validation)" "enable-core-dump" "linkerd-(proxy|init|network-validator|debug)"
  "kuma-(sidecar|init|validation)" "consul-(dataplane|connect-inject-init)(-.*)?"
  "(vault|openbao)-agent(-init)?" "copy-vault-env" "copy-secret-init" "azwi-proxy(-init)?"
  "gke-gcsfuse-sidecar" "dynatrace-operator" "install-oneagent" "elastic-java-agent"
  "opentelemetry-auto-instrumentation.*" "otel-agent-(attach-|source-container-clone).*"
  "datadog-(init|lib)-.*" "newrelic-instrumentation-.*" | join "|" }}
{{- end }}
