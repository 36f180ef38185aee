# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# RBAC cannot limit a right to a prefix. Without this policy, the webhook's service account could change an
# administrator's limits, and the CAs that the webhook trusts.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-config-map
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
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
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  validations:
    # A finalizer would keep an administrator from deleting forged entries.
    - expression: object.metadata.name.startsWith('exactly-one-pod-hook-images.') && !has(object.metadata.finalizers)
      message: exactly-one-pod-hook may write only the ConfigMaps exactly-one-pod-hook-images.NAMESPACE, without finalizers
      reason: Forbidden
---
# RBAC cannot limit a right to some Pods. Without this policy, the webhook's service account
# could delete any Pod, or change its status.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-eviction
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        scope: "*"
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  variables:
    - name: isGuarded
      expression: oldObject.metadata.?labels[?'exactly-one-pod-hook.kaidotio.github.io/managed'].hasValue()
    # The API server shortens that of a Pod without a node to 0.
    - name: hasFullGracePeriod
      expression: >-
        !has(request.options.gracePeriodSeconds) || oldObject.spec.?nodeName.orValue('') == '' ||
        request.options.gracePeriodSeconds == oldObject.spec.terminationGracePeriodSeconds
    # The Pod stops as in a rolling update, and its workload replaces it.
    - name: isReplacement
      expression: >-
        request.operation == 'DELETE' && variables.isGuarded && variables.hasFullGracePeriod &&
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner, has(owner.controller) && owner.controller &&
        owner.apiVersion == 'apps/v1' && owner.kind in ['ReplicaSet', 'StatefulSet', 'DaemonSet'])
  validations:
    - expression: request.options.?propagationPolicy.orValue('Background') == 'Background' && !request.options.?orphanDependents.orValue(false)
      message: exactly-one-pod-hook may not delete with an option that adds a finalizer
      reason: Forbidden
    - expression: >-
        variables.isReplacement || variables.isGuarded &&
        oldObject.metadata.?labels[?'exactly-one-pod-hook.kaidotio.github.io/condition'].orValue('') == 'unreachable' &&
        oldObject.spec.?nodeName.orValue('') != '' &&
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner, has(owner.controller) && owner.controller)
      message: >-
        exactly-one-pod-hook may evict only guarded Pods that have a controller and are labelled as unreachable, and may
        otherwise delete only those of ReplicaSets, StatefulSets and DaemonSets, with their full grace period
      reason: Forbidden
    # The next policy lets the webhook set this condition only if the node is unreachable.
    - expression: >-
        request.operation != 'DELETE' || variables.isReplacement || oldObject.status.?conditions.orValue([]).exists(each,
        each.type == 'DisruptionTarget' && each.status == 'True' && each.?reason.orValue('') == 'NodeUnreachable')
      message: exactly-one-pod-hook may delete only Pods that it has given the condition DisruptionTarget
      reason: Forbidden
    - expression: >-
        variables.hasFullGracePeriod ||
        ((oldObject.metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/force-delete'].orValue('') == 'true' ||
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner,
        has(owner.controller) && owner.controller && owner.kind == 'ReplicaSet')) &&
        oldObject.spec.?volumes.orValue([]).all(volume,
        has(volume.configMap) || has(volume.csi) || has(volume.downwardAPI) || has(volume.emptyDir) ||
        has(volume.hostPath) || has(dyn(volume).image) || has(volume.nfs) || has(volume.projected) ||
        has(volume.secret)))
      message: >-
        exactly-one-pod-hook may force-delete only Pods without persistent volumes, which must belong to a ReplicaSet or have the
        annotation exactly-one-pod-hook.kaidotio.github.io/force-delete
      reason: Forbidden
    # A request for the status can also change the metadata.
    - expression: >-
        request.operation == 'DELETE' ||
        ([[dyn(object).metadata, dyn(oldObject).metadata], [dyn(object).status, dyn(oldObject).status]].all(pair,
        pair.all(fields, fields.all(name, name in ['managedFields', 'conditions'] ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name])))) &&
        object.status.?conditions.orValue([]).filter(each, each.type != 'DisruptionTarget') ==
        oldObject.status.?conditions.orValue([]).filter(each, each.type != 'DisruptionTarget'))
      message: exactly-one-pod-hook may change only the condition DisruptionTarget of a Pod's status
      reason: Forbidden
---
# This one is evaluated once for each Node, for requests of any user. So it selects only the Pods that are about to
# be evicted, and only their status, which the roles `edit` and `admin` cannot write.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-eviction-node
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: Node
  matchConstraints:
    objectSelector:
      matchLabels:
        exactly-one-pod-hook.kaidotio.github.io/condition: unreachable
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  validations:
    - expression: >-
        params.metadata.name != oldObject.spec.?nodeName.orValue('') ||
        params.spec.?taints.orValue([]).exists(taint,
        taint.key == 'node.kubernetes.io/unreachable' && taint.effect == 'NoExecute')
      message: exactly-one-pod-hook may evict only Pods on unreachable nodes
      reason: Forbidden
---
# Only the webhook may set its marks: the labels, annotations and scheduling gate that its watches and the other
# policies trust.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-marks
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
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
      expression: "!(request.namespace in ['kube-system', 'exactly-one-pod-hook'])"
    # An overlay can move the webhook, and a tenant can give a service account the same name. A right tells them apart.
    - name: not-by-the-webhook
      expression: >-
        !request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$') ||
        !authorizer.group('admissionregistration.k8s.io').resource('mutatingwebhookconfigurations')
        .name('exactly-one-pod-hook').check('patch').allowed()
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
      expression: "'exactly-one-pod-hook.kaidotio.github.io/queue'"
    - name: requeuedAt
      expression: "'hippocampus.kaidotio.github.io/requeued-at'"
    - name: key
      expression: "'exactly-one-pod-hook.kaidotio.github.io/key'"
    - name: isGuarded
      expression: >-
        variables.kind == 'Job'
        ? object.spec.template.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') == 'true'
        : variables.annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') == 'true' &&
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
        ['managed', 'lock-id', 'queue', 'condition'].map(name, 'exactly-one-pod-hook.kaidotio.github.io/' + name).all(name,
        !(name in variables.labels) || (name == variables.queue && variables.isWaitingJob))
      message: >-
        only exactly-one-pod-hook may set the labels managed, lock-id, queue and condition of exactly-one-pod-hook.kaidotio.github.io: remove them from
        the manifest or the Pod template, or try again once the webhook is ready
      reason: Forbidden
    # The Pod is not visible here. Some schedulers, such as Volcano, repeat its annotations.
    - expression: >-
        variables.kind != 'Binding' ||
        (!('exactly-one-pod-hook.kaidotio.github.io/holder' in variables.labels) &&
        (!variables.annotations.exists(name, name.startsWith('exactly-one-pod-hook.kaidotio.github.io/')) ||
        authorizer.group('').resource('pods').subresource('binding').check('create').allowed()))
      message: only exactly-one-pod-hook may set the labels and annotations of exactly-one-pod-hook.kaidotio.github.io in a Binding
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' ||
        ((['managed', 'lock-id', 'queue', 'condition'].map(name, 'exactly-one-pod-hook.kaidotio.github.io/' + name) + ['exactly-one-pod-hook.kaidotio.github.io/holder']).all(name,
        variables.labels[?name] == variables.oldLabels[?name] ||
        (name == variables.queue && !(name in variables.labels))) &&
        ['bypassed-proxies', 'fencing-token', 'idle-since', 'queued-at', 'resolv-conf', 'resolved-commands']
        .map(name, 'exactly-one-pod-hook.kaidotio.github.io/' + name).all(name,
        variables.annotations[?name] == variables.oldAnnotations[?name] ||
        (name in ['exactly-one-pod-hook.kaidotio.github.io/idle-since', 'exactly-one-pod-hook.kaidotio.github.io/queued-at'] &&
        !(name in variables.annotations) && !(variables.queue in variables.labels))))
      message: >-
        only exactly-one-pod-hook may change the labels and annotations that it sets: of those, you can remove only the label
        exactly-one-pod-hook.kaidotio.github.io/queue
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' || !(variables.queue in variables.labels) ||
        (variables.kind == 'Job'
        ? variables.isGuarded || object.spec.template == oldObject.spec.template
        : object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == variables.queue) ||
        !oldObject.spec.?schedulingGates.orValue([]).exists(gate, gate.name == variables.queue))
      message: >-
        only exactly-one-pod-hook may end the wait of a Pod or a Job: to take it out of the queue, remove its label
        exactly-one-pod-hook.kaidotio.github.io/queue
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
        a Job in the queue of exactly-one-pod-hook needs the annotation exactly-one-pod-hook.kaidotio.github.io/key: to take it out of the queue,
        remove its label exactly-one-pod-hook.kaidotio.github.io/queue
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' || variables.kind != 'Pod' ||
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == variables.queue) ||
        ((variables.isGuarded || variables.oldAnnotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') != 'true') &&
        (variables.annotations[?variables.key].orValue('') != '' || variables.oldAnnotations[?variables.key].orValue('') == ''))
      message: >-
        a Pod in the queue of exactly-one-pod-hook needs the annotations exactly-one-pod and key of exactly-one-pod-hook.kaidotio.github.io: to take it
        out of the queue, remove its label and its scheduling gate exactly-one-pod-hook.kaidotio.github.io/queue
      reason: Forbidden
    # The webhook sees only new Pods, and trusts these annotations in the store API and in its watch.
    - expression: >-
        request.operation == 'CREATE' || variables.kind != 'Pod' ||
        (variables.isGuarded
        ? variables.oldAnnotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') == 'true' &&
        variables.annotations[?variables.key] == variables.oldAnnotations[?variables.key]
        : !('exactly-one-pod-hook.kaidotio.github.io/managed' in variables.labels) || !(variables.key in variables.annotations) ||
        variables.annotations[?variables.key] == variables.oldAnnotations[?variables.key])
      message: >-
        an existing Pod cannot become guarded by exactly-one-pod-hook or change its key: change the Pod template,
        or replace the Pod
      reason: Forbidden
---
# RBAC cannot limit a right to the objects that an account has created. Without this policy, the webhook's service
# account could change any Event, or report in the name of a kubelet.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-events
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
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
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  validations:
    - expression: >-
        [dyn(object), dyn(oldObject)].all(event, event == null ||
        event.?reportingController.orValue('') == 'exactly-one-pod-hook.kaidotio.github.io/webhook' &&
        event.?deprecatedSource.?component.orValue('') == '' && event.?deprecatedSource.?host.orValue('') == '')
      message: exactly-one-pod-hook may write only Events that exactly-one-pod-hook.kaidotio.github.io/webhook reports
      reason: Forbidden
    - expression: "!has(dyn(object).metadata.finalizers) && !has(dyn(object).metadata.ownerReferences)"
      message: exactly-one-pod-hook may give an Event no finalizer and no owner
      reason: Forbidden
---
# A safety net: rejects a guarded Pod that has no sidecar, for example because another webhook
# removed it or this webhook's configuration is missing, or that has a container without its
# supervisor. Also rejects a new image for a container whose command the webhook took from the old
# image.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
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
      expression: "!(request.namespace in ['kube-system', 'exactly-one-pod-hook'])"
    - name: guarded
      expression: >-
        has(object.metadata.annotations) &&
        'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod' in object.metadata.annotations &&
        object.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'] == 'true'
    - name: not-a-mirror-pod
      expression: >-
        !has(object.metadata.annotations) ||
        !('kubernetes.io/config.mirror' in object.metadata.annotations)
  validations:
    - expression: >-
        request.operation == 'UPDATE' ||
        (has(object.spec.initContainers) &&
        object.spec.initContainers.exists(c, c.name == 'exactly-one-pod-sidecar')) ||
        object.spec.containers.exists(c, c.name == 'exactly-one-pod-sidecar')
      message: >-
        this Pod is annotated exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true" but
        has no container exactly-one-pod-sidecar: the exactly-one-pod-hook webhook did not see
        it, or another webhook removed the sidecar
      reason: Forbidden
    # The annotation is a JSON object without white space, keyed by container name. In a Pod that runs
    # only once, a new image is how controllers such as Tekton stop a container.
    - expression: >-
        request.operation == 'CREATE' || !has(oldObject.metadata.annotations) ||
        (has(object.spec.restartPolicy) && object.spec.restartPolicy == 'Never') ||
        !('exactly-one-pod-hook.kaidotio.github.io/resolved-commands' in oldObject.metadata.annotations) ||
        [oldObject.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/resolved-commands']].all(resolved,
        object.spec.containers.all(c, !resolved.contains('"' + c.name + '":{') ||
        oldObject.spec.containers.exists(old, old.name == c.name && old.image == c.image)) &&
        (!has(object.spec.initContainers) ||
        object.spec.initContainers.all(c, !resolved.contains('"' + c.name + '":{') ||
        oldObject.spec.initContainers.exists(old, old.name == c.name && old.image == c.image))))
      message: >-
        the image of this container cannot be changed in place, because exactly-one-pod-hook filled in its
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
        c.name.matches('^(istio-(proxy|init|validation)|enable-core-dump|linkerd-(proxy|init|network-validator|debug)|kuma-(sidecar|init|validation)|consul-(dataplane|connect-inject-init)(-.*)?|(vault|openbao)-agent(-init)?|copy-vault-env|copy-secret-init|azwi-proxy(-init)?|gke-gcsfuse-sidecar|dynatrace-operator|install-oneagent|elastic-java-agent|opentelemetry-auto-instrumentation.*|otel-agent-(attach-|source-container-clone).*|datadog-(init|lib)-.*|newrelic-instrumentation-.*)$') ||
        ('exactly-one-pod-hook.kaidotio.github.io/unguarded-containers' in object.metadata.annotations &&
        object.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/unguarded-containers']
        .matches('(^|[,[:space:]])' + c.name + '([,[:space:]]|$)')) ||
        (names.indexOf(c.name) < size(inits) &&
        names.indexOf(c.name) < names.indexOf('exactly-one-pod-sidecar')) ||
        ((has(c.command) ? c.command : []) + (has(c.args) ? c.args : [])).exists(word,
        word.contains('/.hippocampus/exactly-one-pod-sidecar/pod-supervisor')))))
      message: >-
        try again: a container of this Pod is not supervised, because another webhook added or changed it after the
        last successful call to exactly-one-pod-hook. If that lasts, name the container in the annotation
        exactly-one-pod-hook.kaidotio.github.io/unguarded-containers
      reason: Forbidden
    # For the same reason, a mesh's proxy may have come without the sidecar's exemption from the mesh.
    - expression: >-
        request.operation == 'UPDATE' ||
        ((has(object.spec.initContainers) ? object.spec.initContainers : []) + object.spec.containers).all(c,
        !(c.name in ['istio-proxy', 'linkerd-proxy', 'kuma-sidecar', 'consul-dataplane']) ||
        ('exactly-one-pod-hook.kaidotio.github.io/bypassed-proxies' in object.metadata.annotations &&
        object.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/bypassed-proxies'].contains(c.name)))
      message: >-
        try again: this Pod's sidecar is not exempt from its service mesh, because the mesh's proxy was added after the
        last successful call to exactly-one-pod-hook
      reason: Forbidden
---
# RBAC cannot limit `patch` to the webhook's labels and gate. Without this policy, the webhook's service account could
# change the image of any Pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-holder-label
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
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
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  variables:
    - name: allowed
      expression: "['exactly-one-pod-hook.kaidotio.github.io/holder', 'exactly-one-pod-hook.kaidotio.github.io/condition']"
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
        'exactly-one-pod-hook.kaidotio.github.io/queue' in variables.gates[1] &&
        variables.gates[0] == variables.gates[1].filter(name, name != 'exactly-one-pod-hook.kaidotio.github.io/queue')
    # The API server lets only a gated Pod's node affinity change, and only so that fewer nodes match.
    - name: placesPod
      expression: variables.removesGate && !('exactly-one-pod-hook.kaidotio.github.io/queue' in variables.oldLabels)
    # Only the kubelet can report that the sidecar has found its Pod outdated.
    - name: isOutdatedOfJob
      expression: >-
        variables.oldMetadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Job') &&
        dyn(oldObject).status.?initContainerStatuses.orValue([]).exists(each, each.name == 'exactly-one-pod-sidecar' &&
        43 in [each.?state.?terminated.?exitCode.orValue(0), each.?lastState.?terminated.?exitCode.orValue(0)])
  validations:
    - expression: "'exactly-one-pod-hook.kaidotio.github.io/managed' in variables.oldLabels"
      message: exactly-one-pod-hook may change only Pods that have its sidecar
      reason: Forbidden
    - expression: >-
        (object.spec == oldObject.spec || variables.specs.all(fields, fields.all(name,
        (name == 'schedulingGates' && variables.removesGate) || (name == 'activeDeadlineSeconds' && variables.isOutdatedOfJob) ||
        (name == 'affinity' && variables.placesPod) ||
        (name in variables.specs[0] && name in variables.specs[1] &&
        variables.specs[0][name] == variables.specs[1][name])))) &&
        [variables.metadata, variables.oldMetadata].all(fields, fields.all(name,
        name in ['annotations', 'labels', 'managedFields'] || (name == 'ownerReferences' && variables.leavesReplicaSet) ||
        (name == 'generation' && object.spec != oldObject.spec) ||
        (name in variables.metadata && name in variables.oldMetadata &&
        variables.metadata[name] == variables.oldMetadata[name]))) &&
        [variables.labels, variables.oldLabels].all(labels, labels.all(name,
        name in variables.allowed || (name == 'exactly-one-pod-hook.kaidotio.github.io/queue' && variables.removesGate) ||
        (name in variables.labels && name in variables.oldLabels &&
        variables.labels[name] == variables.oldLabels[name]))) &&
        variables.annotations.all(fields, fields.all(name, name in ['exactly-one-pod-hook.kaidotio.github.io/idle-since', 'hippocampus.kaidotio.github.io/requeued-at'] ||
        (name == 'hippocampus.kaidotio.github.io/volume-node' && variables.placesPod) ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: exactly-one-pod-hook may change only the labels holder and condition of exactly-one-pod-hook.kaidotio.github.io, note the queue's times, remove its own scheduling gate, choose that Pod's node, and fail an outdated Pod of a Job
      reason: Forbidden
---
# Warns about an update that removes the guard, also while the webhook is down. It refuses nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-removal
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [apps, batch]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [cronjobs, daemonsets, deployments, statefulsets]
        scope: "*"
  variables:
    - name: isGuarded
      expression: >-
        [dyn(oldObject), dyn(object)].map(each, (has(each.spec.jobTemplate) ? each.spec.jobTemplate : each)
        .spec.template.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') == 'true')
    - name: removesGuard
      expression: >-
        variables.isGuarded[0] && !variables.isGuarded[1] && !(request.namespace in ['kube-system', 'exactly-one-pod-hook'])
    - name: replicas
      expression: dyn(object).spec.?replicas.orValue(1)
  validations:
    - expression: >-
        !variables.removesGuard || request.kind.kind != 'Deployment' || variables.replicas == 0 ||
        dyn(oldObject).spec.replicas == 0 || dyn(object).spec.strategy.type == 'Recreate'
      message: >-
        this removes the guard, so this rollout can overlap as any unguarded one does: to avoid that, set
        spec.strategy to type Recreate in the same update, or scale to zero first
    - expression: >-
        !variables.removesGuard || request.kind.kind != 'CronJob' || dyn(object).spec.concurrencyPolicy != 'Allow'
      message: >-
        this removes the guard, so the next Job can overlap with one that runs: to avoid that, set
        concurrencyPolicy to Forbid
    - expression: "!variables.removesGuard || (request.kind.kind != 'DaemonSet' && variables.replicas <= 1)"
      message: >-
        without the guard, all replicas run their application at once and overlap, and no Pod gets the holder label: to
        run one unguarded Pod instead, undo this and use the script `guard off`
---
# A finalizer would let the webhook's service account keep any namespace from being deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-reports
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [hippocampus.kaidotio.github.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [locks]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  validations:
    - expression: >-
        ['finalizers', 'ownerReferences'].all(name, !(name in dyn(object).metadata) || (oldObject != null &&
        name in dyn(oldObject).metadata && dyn(object).metadata[name] == dyn(oldObject).metadata[name]))
      message: exactly-one-pod-hook may give its reports no finalizer and no owner
      reason: Forbidden
---
# RBAC cannot limit `patch` to one annotation. Without this policy, the webhook's service account could
# run anything in any namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-wake
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ["", apps, batch]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [daemonsets, jobs, jobs/status, replicasets, replicationcontrollers, statefulsets]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  variables:
    - name: metadata
      expression: "[dyn(object).metadata, dyn(oldObject).metadata]"
    - name: annotations
      expression: "[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]"
    - name: labels
      expression: "[object.metadata.?labels.orValue({}), oldObject.metadata.?labels.orValue({})]"
    - name: specs
      expression: "[dyn(object).spec, dyn(oldObject).spec]"
    - name: statuses
      expression: "[dyn(object).status, dyn(oldObject).status]"
    - name: isStatus
      expression: request.?subResource.orValue('') == 'status'
    - name: queue
      expression: "'exactly-one-pod-hook.kaidotio.github.io/queue'"
    - name: state
      expression: object.metadata.?labels[?'exactly-one-pod-hook.kaidotio.github.io/queue'].orValue('')
    - name: oldState
      expression: oldObject.metadata.?labels[?'exactly-one-pod-hook.kaidotio.github.io/queue'].orValue('')
    - name: isSuspended
      expression: dyn(object).spec.?suspend.orValue(false) == true
    - name: wasSuspended
      expression: dyn(oldObject).spec.?suspend.orValue(false) == true
    # The Job stays suspended if another hook still holds it.
    - name: admits
      expression: variables.oldState == 'waiting' && variables.state == 'admitted' && variables.wasSuspended
    - name: marksStarted
      expression: >-
        variables.oldState in ['waiting', 'admitted'] && variables.state == 'started' &&
        !variables.wasSuspended && !variables.isSuspended
    # A Job that its owner has suspended must not return to the queue, from where the webhook could resume it.
    - name: suspendsAgain
      expression: >-
        variables.oldState in ['waiting', 'admitted'] && variables.state == 'waiting' && variables.isSuspended &&
        (!variables.wasSuspended || (variables.oldState == 'admitted' && variables.labels[1].exists(name,
        name.endsWith('-pod-hook.kaidotio.github.io/queue') && variables.labels[1][name] == 'waiting')))
    - name: leavesToKueue
      expression: variables.state == '' && 'kueue.x-k8s.io/queue-name' in variables.labels[1] && object.spec == oldObject.spec
    # A Job takes one of those steps in the webhook's own queue, and only its label and `suspend` change.
    - name: movesJob
      expression: >-
        request.resource.resource == 'jobs' && !variables.isStatus &&
        (variables.admits || variables.marksStarted || variables.suspendsAgain || variables.leavesToKueue) &&
        variables.labels.all(fields, fields.all(name, name == variables.queue ||
        (name in variables.labels[0] && name in variables.labels[1] &&
        variables.labels[0][name] == variables.labels[1][name]))) &&
        variables.specs.all(fields, fields.all(name, name == 'suspend' ||
        (name in variables.specs[0] && name in variables.specs[1] &&
        variables.specs[0][name] == variables.specs[1][name])))
    - name: ownAnnotations
      expression: >-
        ['hippocampus.kaidotio.github.io/woken-at'] + (request.resource.resource == 'jobs' && variables.oldState != ''
        ? ['exactly-one-pod-hook.kaidotio.github.io/idle-since', 'hippocampus.kaidotio.github.io/requeued-at'] : [])
  validations:
    - expression: >-
        oldObject.spec.template.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') == 'true'
      message: exactly-one-pod-hook may wake only the controllers of guarded Pods
      reason: Forbidden
    - expression: >-
        (object.spec == oldObject.spec || variables.movesJob) &&
        variables.metadata.all(fields, fields.all(name, name in ['annotations', 'managedFields'] ||
        (name in ['generation', 'labels'] && variables.movesJob) ||
        (name in variables.metadata[0] && name in variables.metadata[1] &&
        variables.metadata[0][name] == variables.metadata[1][name]))) &&
        variables.annotations.all(fields, fields.all(name, name in variables.ownAnnotations ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: >-
        exactly-one-pod-hook may change only the annotation hippocampus.kaidotio.github.io/woken-at, resume the Jobs that it has
        queued, note their times, leave them to Kueue, and suspend them again until it has marked them as started
      reason: Forbidden
    - expression: >-
        !variables.isStatus ||
        (variables.oldState == 'waiting' && variables.wasSuspended && !has(dyn(object).status.startTime) &&
        variables.statuses.all(fields, fields.all(name, name == 'startTime' ||
        (name in variables.statuses[0] && name in variables.statuses[1] &&
        variables.statuses[0][name] == variables.statuses[1][name]))))
      message: exactly-one-pod-hook may only remove the start time from the status of a Job that waits in its queue
      reason: Forbidden
---
# RBAC cannot limit `patch` to one field. Without this policy, the webhook's service account could
# have every object in the cluster sent to it, and change them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-client-config
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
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
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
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
        (name in a.clientConfig && name in b.clientConfig &&
        (name == 'service' || a.clientConfig[name] == b.clientConfig[name])))) &&
        (!has(a.clientConfig.service) ||
        [a.clientConfig.service, b.clientConfig.service].all(fields, fields.all(name, name == 'path' ||
        (name in a.clientConfig.service && name in b.clientConfig.service &&
        a.clientConfig.service[name] == b.clientConfig.service[name])))))))
      message: exactly-one-pod-hook may change only the path
      reason: Forbidden
