# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# Refuses a release of an Argo Rollout that could never finish. Argo ends an old Pod only for a new one that is Ready,
# and the hook hands a key over only in a Deployment.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-argo-rollouts
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [argoproj.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [rollouts]
        scope: "*"
  matchConditions:
    - name: changes-a-guarded-template
      expression: >-
        object.spec.?template.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') == 'true' &&
        oldObject.spec.?template != object.spec.?template &&
        ['exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod', 'exactly-one-pod-hook.kaidotio.github.io/key'].all(name,
        oldObject.spec.?template.?metadata.?annotations[?name] == object.spec.template.metadata.annotations[?name])
  variables:
    - name: annotations
      expression: object.spec.template.metadata.annotations
    - name: replicas
      expression: object.spec.?replicas.orValue(1)
    - name: peak
      expression: >-
        has(object.spec.strategy.canary) && !has(object.spec.strategy.canary.trafficRouting) ?
        variables.replicas + 1 : variables.replicas * 2
    - name: hasRoom
      expression: >-
        variables.peak <= 1 ||
        variables.annotations[?'exactly-one-pod-hook.kaidotio.github.io/standby'].orValue('') == 'ready'
    - name: unguarded
      expression: variables.annotations[?'exactly-one-pod-hook.kaidotio.github.io/unguarded-containers'].orValue('').findAll('[^,\\s]+')
    - name: guardsOnlyInitContainers
      expression: >-
        object.spec.template.spec.containers.all(each, each.name in variables.unguarded) &&
        object.spec.template.spec.?initContainers.orValue([]).all(each,
        each.name in variables.unguarded || each.?restartPolicy.orValue('') != 'Always')
    - name: endsAnOldPodFirst
      expression: >-
        has(object.spec.strategy.canary) && !has(object.spec.strategy.canary.trafficRouting) &&
        size(object.spec.strategy.canary.?steps.orValue([])) == 0 &&
        (string(object.spec.strategy.canary.?maxSurge.orValue('25%')).matches('^0+%?$') ||
        !(string(object.spec.strategy.canary.?maxUnavailable.orValue('25%')).matches('^0+%?$')) &&
        [object.spec.strategy.canary.?maxUnavailable.orValue('25%')].all(limit, !string(limit).endsWith('%') ||
        int(string(limit).replace('%', '')) * variables.replicas >= 100))
  validations:
    - expression: variables.hasRoom || variables.guardsOnlyInitContainers || variables.endsAnOldPodFirst
      message: >-
        this release would never finish, because the old Pod keeps the key of exactly-one-pod-hook until a new one is Ready: use a
        Deployment, or the strategy canary with maxUnavailable: 1 and without steps, or annotate the Pod template with
        exactly-one-pod-hook.kaidotio.github.io/standby: ready
      reason: Forbidden
---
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
# Any Pod can name any PriorityClass. With this one, it would go before the Pods of other namespaces.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-priority
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
        scope: "*"
  validations:
    # `kubectl apply` leaves the class of an earlier version behind, which has the hook's name.
    - expression: >-
        !(object.spec.?priorityClassName.orValue('') in ['exactly-one-pod-hook-high', 'exactly-one-pod-hook']) || request.namespace == 'exactly-one-pod-hook'
      message: only Pods in the namespace exactly-one-pod-hook may use the PriorityClass exactly-one-pod-hook-high
      reason: Forbidden
---
# RBAC cannot limit a right to one field. Without this policy, the webhook's service account could change the status
# and the labels of any Node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-disks
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes/status]
        scope: "*"
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  variables:
    - name: before
      expression: oldObject.status.?volumesInUse.orValue([])
    - name: after
      expression: object.status.?volumesInUse.orValue([])
    - name: attached
      expression: oldObject.status.?volumesAttached.orValue([]).map(each, each.name)
    - name: oldFences
      expression: oldObject.metadata.?annotations[?'hippocampus.kaidotio.github.io/fenced-disks'].orValue('')
    - name: newFences
      expression: object.metadata.?annotations[?'hippocampus.kaidotio.github.io/fenced-disks'].orValue('')
    - name: oldLines
      expression: variables.oldFences.split('\n')
    - name: addedLines
      expression: >-
        variables.newFences == '' ? [] : variables.newFences.split('\n').filter(line, !(line in variables.oldLines))
    - name: oldKubelet
      expression: oldObject.metadata.?annotations[?'volumes.kubernetes.io/controller-managed-attach-detach'].orValue('')
    - name: newKubelet
      expression: object.metadata.?annotations[?'volumes.kubernetes.io/controller-managed-attach-detach'].orValue('')
  validations:
    # On any other node, the webhook can only lift fences.
    - expression: >-
        (variables.before == variables.after && variables.addedLines.size() == 0 &&
        variables.newFences.size() <= variables.oldFences.size()) ||
        oldObject.spec.?taints.orValue([]).exists(taint,
        taint.key == 'node.kubernetes.io/unreachable' && taint.effect == 'NoExecute')
      message: exactly-one-pod-hook may change only the status of unreachable nodes
      reason: Forbidden
    # A request for the status can also change the metadata.
    - expression: >-
        [[dyn(object).metadata, dyn(oldObject).metadata], [dyn(object).status, dyn(oldObject).status]].all(pair,
        pair.all(fields, fields.all(name, name in ['managedFields', 'volumesInUse', 'labels', 'annotations'] ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name])))) &&
        [[object.metadata.?labels.orValue({}), oldObject.metadata.?labels.orValue({})]].all(pair,
        pair.all(fields, fields.all(name, name == 'hippocampus.kaidotio.github.io/fenced-disks' ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name])))) &&
        [[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]].all(pair,
        pair.all(fields, fields.all(name, name in ['hippocampus.kaidotio.github.io/fenced-disks', 'volumes.kubernetes.io/controller-managed-attach-detach'] ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name]))))
      message: exactly-one-pod-hook may change only a node's volumesInUse, fenced-disks and controller-managed-attach-detach
      reason: Forbidden
    # A kubelet restores the spelling `true` when it starts. Kubernetes only asks whether the annotation exists.
    - expression: >-
        (variables.oldKubelet == variables.newKubelet &&
        ('volumes.kubernetes.io/controller-managed-attach-detach' in oldObject.metadata.?annotations.orValue({})) ==
        ('volumes.kubernetes.io/controller-managed-attach-detach' in object.metadata.?annotations.orValue({}))) ||
        (variables.oldKubelet == 'True' && variables.newKubelet == 'true') ||
        (variables.oldKubelet == 'true' && variables.newKubelet == 'True' && variables.addedLines.size() > 0)
      message: exactly-one-pod-hook may only respell controller-managed-attach-detach, and as True only with a new fence
      reason: Forbidden
    - expression: >-
        object.metadata.?labels[?'hippocampus.kaidotio.github.io/fenced-disks'].orValue('') == (variables.newFences == '' ? '' : 'true')
      message: exactly-one-pod-hook must set the label fenced-disks exactly on the nodes that have fences
      reason: Forbidden
    - expression: >-
        variables.addedLines.all(line, variables.attached.exists(volume, line.endsWith(' ' + volume) &&
        ["cinder.csi.openstack.org","csi.hetzner.cloud","csi.vsphere.vmware.com","disk.csi.azure.com","dobs.csi.digitalocean.com","ebs.csi.aws.com","pd.csi.storage.gke.io"].exists(driver, volume.startsWith('kubernetes.io/csi/' + driver + '^'))))
      message: exactly-one-pod-hook may only fence attached volumes of the chart's revokingDrivers
      reason: Forbidden
    - expression: >-
        variables.after.all(volume, volume in variables.before) &&
        variables.before.all(volume, volume in variables.after || (volume in variables.attached &&
        ["cinder.csi.openstack.org","csi.hetzner.cloud","csi.vsphere.vmware.com","disk.csi.azure.com","dobs.csi.digitalocean.com","ebs.csi.aws.com","pd.csi.storage.gke.io"].exists(driver, volume.startsWith('kubernetes.io/csi/' + driver + '^'))))
      message: exactly-one-pod-hook may only remove attached volumes of the chart's revokingDrivers from volumesInUse
      reason: Forbidden
---
# A kubelet gives a Pod the mount that it still has of a disk, even if the disk has been on another node since. But it
# first waits for the disk's VolumeAttachment. So this keeps every Pod, guarded or not, from such a mount.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-fences
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: Node
  matchConstraints:
    resourceRules:
      - apiGroups: [storage.k8s.io]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [volumeattachments]
        scope: "*"
  validations:
    # No mount outlasts a reboot, so that ends a fence without the webhook.
    - expression: >-
        params.metadata.name != object.spec.nodeName ||
        !('\n' + params.metadata.?annotations[?'hippocampus.kaidotio.github.io/fenced-disks'].orValue('')).contains(
        '\n' + params.?status.?nodeInfo.?bootID.orValue('') + ' ' + object.metadata.name + ' ')
      message: >-
        This disk was taken from the node while it was unreachable, and the node may still have its stale mount.
        The disk can be attached there again once the node has unmounted it, or has rebooted.
        If its kubelet has restarted, only a reboot counts.
        A Pod that waits for it there prevents the unmount. Delete it, and keep its replacement off the node until
        this disk has left the Node's annotation hippocampus.kaidotio.github.io/fenced-disks.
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
    # No container of the Pod is unguarded by its owner's choice, and none writes to the node or to NFS.
    - name: leavesNothing
      expression: >-
        oldObject.metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/unguarded-containers'].orValue('').matches('^[,[:space:]]*$') &&
        oldObject.spec.?volumes.orValue([]).all(volume, !(has(volume.hostPath) || has(volume.nfs)) ||
        (oldObject.spec.?initContainers.orValue([]) + oldObject.spec.containers).all(each,
        each.?volumeMounts.orValue([]).all(mount, mount.name != volume.name || mount.?readOnly.orValue(false))))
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
    # A policy cannot read a claim, so only the webhook checks its driver.
    - expression: >-
        variables.hasFullGracePeriod ||
        (oldObject.spec.?volumes.orValue([]).all(volume,
        has(volume.persistentVolumeClaim) ||
        has(volume.configMap) || has(volume.csi) || has(volume.downwardAPI) || has(volume.emptyDir) ||
        has(volume.hostPath) || has(dyn(volume).image) || has(volume.nfs) || has(volume.projected) ||
        has(volume.secret)) &&
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner, has(owner.controller) && owner.controller &&
        (owner.kind == 'ReplicaSet' || (owner.kind == 'StatefulSet' &&
        (oldObject.spec.?volumes.orValue([]).exists(volume, has(volume.persistentVolumeClaim)) || variables.leavesNothing)))))
      message: >-
        exactly-one-pod-hook may force-delete only Pods of ReplicaSets and StatefulSets without
        ephemeral or inline disks, and no StatefulSet's
        Pod without a claim that has unguarded containers or a writable hostPath or nfs volume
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
# Whatever asks for the guard gets it, or is refused.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-opt-in
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
        scope: "*"
      - apiGroups: ["", apps, batch]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [cronjobs, daemonsets, deployments, jobs, replicasets, replicationcontrollers, statefulsets]
        scope: "*"
  matchConditions:
    # The opt-in counts under any prefix, and the key under any that starts with the hook's name. The exact prefix of
    # a variant belongs to another installation.
    - name: names-the-key-or-the-opt-in
      expression: >-
        [dyn(object)].exists(top, [top, top.spec.?template.orValue(top.spec.?jobTemplate.orValue({})),
        top.spec.?jobTemplate.?spec.?template.orValue({})].exists(level, has(level.metadata) &&
        [level.metadata.?annotations.orValue({}), level.metadata.?labels.orValue({})].exists(names, names.exists(name,
        (name.lowerAscii().endsWith('/exactly-one-pod') || name.lowerAscii() == 'exactly-one-pod' ||
        (name.startsWith('exactly-one-pod-hook') && name.lowerAscii().endsWith('/key'))) &&
        !name.contains('.exactly-one-pod-hook.kaidotio.github.io/')))) ||
        top.spec.?volumeClaimTemplates.orValue([]).exists(level, has(level.metadata) &&
        [level.metadata.?annotations.orValue({}), level.metadata.?labels.orValue({})].exists(names, names.exists(name,
        (name.lowerAscii().endsWith('/exactly-one-pod') || name.lowerAscii() == 'exactly-one-pod' ||
        (name.startsWith('exactly-one-pod-hook') && name.lowerAscii().endsWith('/key'))) &&
        !name.contains('.exactly-one-pod-hook.kaidotio.github.io/')))))
  variables:
    # The new Pod or Pod template, and the old one.
    - name: templates
      expression: >-
        (oldObject == null ? [dyn(object)] : [dyn(object), dyn(oldObject)]).map(each, request.kind.kind == 'Pod' ? each
        : (has(each.spec.jobTemplate) ? each.spec.jobTemplate : each).spec.?template.orValue({}))
    - name: value
      expression: variables.templates[0].?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('')
    - name: keepsTemplate
      expression: request.operation == 'UPDATE' && variables.templates[0] == variables.templates[1]
    - name: isMirrorPod
      expression: request.kind.kind == 'Pod' && object.metadata.?annotations[?'kubernetes.io/config.mirror'].hasValue()
    # A workload that exists keeps getting its Pods. The controllers' user name depends on the cluster, but they may
    # create in every namespace. kubectl also sets an owner, in `create job --from`.
    - name: isFromController
      expression: >-
        dyn(object).metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false) &&
        owner.apiVersion in ['v1', 'apps/v1', 'batch/v1'] && owner.kind in ['CronJob', 'DaemonSet', 'Deployment', 'Job',
        'ReplicaSet', 'ReplicationController', 'StatefulSet']) &&
        !dyn(request.options).?fieldManager.orValue('').startsWith('kubectl') &&
        authorizer.group(request.resource.group).resource(request.resource.resource).check('create').allowed()
    - name: isExempt
      expression: variables.keepsTemplate || variables.isMirrorPod || variables.isFromController
  validations:
    - expression: variables.value in ['true', 'false'] || variables.isExempt
      message: >-
        this names the key or the opt-in of exactly-one-pod-hook, but would not be guarded: set exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod to
        "true" or "false", spelled exactly so, in the annotations of the Pod or the Pod template
      reason: Forbidden
    - expression: variables.value != 'true' || !(request.namespace in ['kube-system', 'exactly-one-pod-hook']) || variables.isExempt
      message: >-
        Pods in kube-system and exactly-one-pod-hook cannot be guarded: use another namespace, or set exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod to "false"
      reason: Forbidden
---
# Refuses an update that would roll out unguarded Pods beside a guarded one, also while the webhook is down. The API
# server evaluates it once for each Pod that a binding selects in the workload's namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-overlap
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: Pod
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, exactly-one-pod-hook]}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [daemonsets, deployments]
        scope: "*"
  matchConditions:
    # That is also so if an earlier update has removed the guard, and this one changes the strategy back. The number
    # of replicas does not count, because `kubectl scale` can raise it unchecked.
    - name: begins-to-roll-out-unguarded-pods
      expression: >-
        [dyn(oldObject).spec, dyn(object).spec].map(spec,
        spec.template.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue('') != 'true' &&
        (request.kind.kind == 'Deployment' ? spec.strategy.type == 'RollingUpdate'
        : spec.updateStrategy.type == 'RollingUpdate' &&
        !string(spec.updateStrategy.?rollingUpdate.?maxSurge.orValue(0)).matches('^0+%?$'))) == [false, true]
  variables:
    - name: pod
      expression: dyn(params)
    - name: isDeployment
      expression: request.kind.kind == 'Deployment'
    - name: hash
      expression: variables.pod.metadata.labels[?'pod-template-hash'].orValue('')
    # Selectors can match the Pods of other workloads. A terminating Pod may have lost its owner, and Kubernetes
    # shortens a ReplicaSet's name to 253 characters.
    - name: isOwn
      expression: >-
        (variables.pod.metadata.?ownerReferences.orValue([]).map(owner, [owner.kind, owner.name]) +
        (has(variables.pod.metadata.ownerReferences) ? []
        : [dyn(['ReplicaSet', variables.pod.metadata.?generateName.orValue('').find('^.*[^-]')])])).exists(owner,
        variables.isDeployment ? owner == ['ReplicaSet', (size(request.name) + size(variables.hash) < 253 ? request.name
        : request.name.substring(0, 252 - size(variables.hash))) + '-' + variables.hash]
        : owner == ['DaemonSet', request.name])
    - name: isTerminating
      expression: has(variables.pod.metadata.deletionTimestamp)
    # The webhook sets the condition `unreachable` only once the Pod's lock has expired.
    - name: hasEnded
      expression: >-
        variables.pod.status.?phase.orValue('') in ['Succeeded', 'Failed'] ||
        (variables.isTerminating && (!has(variables.pod.spec.nodeName) ||
        variables.pod.metadata.labels[?'exactly-one-pod-hook.kaidotio.github.io/condition'].orValue('') == 'unreachable'))
    - name: isPlaceholder
      expression: >-
        variables.pod.metadata.?annotations.orValue({}).exists(name, name.endsWith('-pod-hook.kaidotio.github.io/placeholder'))
    # In a rollout that is stuck, another Pod is Ready. If that is guarded, it gets the update refused itself.
    # Otherwise this undoes an adoption.
    - name: isStuckBesideAnother
      expression: >-
        !variables.isTerminating &&
        !variables.pod.status.?conditions.orValue([]).exists(each, each.type == 'Ready' && each.status == 'True') &&
        [dyn(oldObject).status].all(status, variables.isDeployment
        ? status.?readyReplicas.orValue(0) > 0 && status.?updatedReplicas.orValue(0) < status.?replicas.orValue(0)
        : status.numberReady > 0 && status.?updatedNumberScheduled.orValue(0) < status.desiredNumberScheduled)
    - name: kubectl
      expression: "'kubectl -n ' + request.namespace"
  validations:
    - expression: "!variables.isOwn || variables.hasEnded || variables.isPlaceholder || variables.isStuckBesideAnother"
      messageExpression: >-
        'this would start a Pod without the guard of exactly-one-pod-hook while the guarded Pod ' + variables.pod.metadata.name +
        ' may still run. ' + (variables.isDeployment
        ? 'Either stop the old Pod first, and keep that strategy in your update: `' + variables.kubectl +
        ' patch deployment/' + request.name + ' -p \'{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}\'`. ' +
        'Or run `' + variables.kubectl + ' scale deployment/' + request.name + ' --replicas=0 && ' + variables.kubectl +
        ' wait pod -l pod-template-hash=' + variables.hash + ' --for=delete --timeout=10m`, repeat your update, and scale up again'
        : 'Stop the old Pod first, and keep that strategy in your update: `' + variables.kubectl + ' patch daemonset/' +
        request.name + ' -p \'{"spec":{"updateStrategy":{"rollingUpdate":{"maxSurge":0,"maxUnavailable":1}}}}\'`')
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
# Another's finalizer would outlast the webhook, and keep its namespace from being deleted. The other policies refuse
# finalizers on everything else that the webhook can write.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-finalizers
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
  validations:
    - expression: >-
        object == null || dyn(object).metadata.?finalizers.orValue([]).all(name,
        name == 'hippocampus.kaidotio.github.io/held' ||
        oldObject != null && name in dyn(oldObject).metadata.?finalizers.orValue([]))
      message: exactly-one-pod-hook may add only the finalizer hippocampus.kaidotio.github.io/held to a Lease
      reason: Forbidden
    - expression: request.options.?propagationPolicy.orValue('Background') == 'Background' && !request.options.?orphanDependents.orValue(false)
      message: exactly-one-pod-hook may not delete with an option that adds a finalizer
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
    - name: removesDiskGate
      expression: >-
        'exactly-one-pod-hook.kaidotio.github.io/disks' in variables.gates[1] &&
        variables.gates[0] == variables.gates[1].filter(name, name != 'exactly-one-pod-hook.kaidotio.github.io/disks')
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
        (name in ['schedulingGates', 'affinity'] && variables.removesDiskGate) ||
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
        name == 'hippocampus.kaidotio.github.io/woken-at' ||
        (name == 'hippocampus.kaidotio.github.io/volume-node' && variables.placesPod) ||
        (name == 'exactly-one-pod-hook.kaidotio.github.io/excluded-nodes' && variables.removesDiskGate) ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: exactly-one-pod-hook may change only the labels holder and condition of exactly-one-pod-hook.kaidotio.github.io, note the queue's times and a wake, remove its own scheduling gate, choose that Pod's node, and fail an outdated Pod of a Job
      reason: Forbidden
---
# Warns about an update that removes the guard, or that opts in outside the Pod template, also while the webhook is
# down. It refuses nothing: see the policies exactly-one-pod-hook-overlap and exactly-one-pod-hook-opt-in for that.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-removal
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [apps, batch]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [cronjobs, daemonsets, deployments, statefulsets]
        scope: "*"
  # This only saves time: the API server converts both objects once for it, and three times for the rest.
  matchConditions:
    - name: had-the-guard-or-opts-in-at-the-top
      expression: >-
        [(has(dyn(oldObject).spec.jobTemplate) ? dyn(oldObject).spec.jobTemplate : dyn(oldObject)).spec.template, dyn(object)]
        .exists(each, each.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].hasValue())
  variables:
    # Of the old Pod template, and of the new one.
    - name: values
      expression: >-
        [dyn(oldObject), dyn(object)].map(each, (has(each.spec.jobTemplate) ? each.spec.jobTemplate : each)
        .spec.template.?metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].orValue(''))
    - name: removesGuard
      expression: >-
        variables.values[0] == 'true' && variables.values[1] != 'true' &&
        !(request.namespace in ['kube-system', 'exactly-one-pod-hook'])
  validations:
    - expression: >-
        variables.values[1] != '' || !object.metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].hasValue() ||
        oldObject.metadata.?annotations[?'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'].hasValue()
      message: >-
        the Pods will not be guarded, and the next change of their template will be refused: move the annotations of
        exactly-one-pod-hook to the Pod template
    - expression: >-
        !variables.removesGuard || request.kind.kind != 'CronJob' || dyn(object).spec.concurrencyPolicy != 'Allow'
      message: >-
        this removes the guard, so the next Job can overlap with one that runs: to avoid that, set
        concurrencyPolicy to Forbid
    - expression: >-
        !variables.removesGuard || (request.kind.kind != 'DaemonSet' && dyn(object).spec.?replicas.orValue(1) <= 1)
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
# RBAC cannot limit `create` to one name. A Secret of another type could request a service account's token.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-secret
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [secrets]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username == 'system:serviceaccount:exactly-one-pod-hook:exactly-one-pod-hook'
  validations:
    - expression: >-
        object.metadata.name in ['exactly-one-pod-hook-certificates', 'exactly-one-pod-hook-tokens'] &&
        object.type in ['Opaque', 'kubernetes.io/tls']
      message: exactly-one-pod-hook may create only the Secret exactly-one-pod-hook-certificates or exactly-one-pod-hook-tokens, of type Opaque or kubernetes.io/tls
      reason: Forbidden
    - expression: >-
        !object.?immutable.orValue(false) && object.metadata.?finalizers.orValue([]).all(name,
        oldObject != null && name in oldObject.metadata.?finalizers.orValue([]))
      message: exactly-one-pod-hook may not add a finalizer to a Secret or make it immutable, because that would delay a revocation
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-renewal
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: exactly-one-pod-hook
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [leases]
        scope: "*"
  matchConditions:
    - name: by-a-sidecar
      expression: request.userInfo.username.startsWith('system:serviceaccount:exactly-one-pod-hook:exactly-one-pod-hook-sidecar')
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
        (name == 'renewTime' || variables.new.spec[name] == variables.old.spec[name]))) &&
        timestamp(variables.new.spec.renewTime) > timestamp(variables.old.spec.renewTime)
      message: a sidecar may only move renewTime forward, and mark its own release
      reason: Forbidden
---
# Without this policy, the webhook's service account could get tokens that outlive the deletion of the Secret.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-token
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: exactly-one-pod-hook
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [serviceaccounts/token]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username == 'system:serviceaccount:exactly-one-pod-hook:exactly-one-pod-hook'
  validations:
    - expression: >-
        object.spec.?boundObjectRef.?kind.orValue('') == 'Secret' &&
        object.spec.?boundObjectRef.?name.orValue('') == 'exactly-one-pod-hook-tokens'
      message: exactly-one-pod-hook may request only tokens that are bound to the Secret exactly-one-pod-hook-tokens
      reason: Forbidden
---
# Without this policy, the webhook could give its own Pods another image, or its namespace's Secrets.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-spread
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments]
        # The webhook's Role names no other, so the updates of other Deployments need not pay for this policy.
        resourceNames: [exactly-one-pod-hook]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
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
      message: exactly-one-pod-hook may change only the annotation hippocampus.kaidotio.github.io/moved-at of its Pod template
      reason: Forbidden
---
# A new store has no locks, so it would admit a second holder. With Leases, so would a webhook whose certificate
# running sidecars do not trust.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-store
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    objectSelector:
      matchLabels:
        app.kubernetes.io/name: exactly-one-pod-hook
        app.kubernetes.io/component: webhook
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments]
        scope: "*"
  variables:
    - name: defaults
      expression: >-
        {
        "CERTIFICATE_MODE": "files",
        "ETCD_ADDRESSES": "127.0.0.1:2379",
        "KEY_PREFIX": "",
        "LOCK_MODE": "redlock",
        "QUEUE_REDIS_ADDRESS": "127.0.0.1:6379",
        "REDIS_ADDRESSES": "127.0.0.1:6379"
        }
    # The webhook's old container, and its new one.
    - name: containers
      expression: >-
        [dyn(oldObject), dyn(object)].map(each, each.spec.template.spec.containers)
        .map(all, (all.filter(container, container.name == 'webhook') + all)[0])
    # For each container, its settings as lists. An argument overrides a variable, which overrides the default.
    - name: settings
      expression: >-
        variables.containers.map(container, variables.defaults.map(name, [
        [variables.defaults[name]] +
        container.?env.orValue([]).filter(each, each.name == name).map(each,
        each.?valueFrom.?secretKeyRef.or(each.?valueFrom.?configMapKeyRef).optMap(source, source.name + '/' + source.key)
        .orValue(each.?value.orValue(''))).filter(text, text != '') +
        (container.?command.orValue([]) + container.?args.orValue([])).map(word, string(word)).join(' ')
        .findAll('--' + name.lowerAscii().replace('_', '-') + '[= ][^ ]*').map(option, option.substring(size(name) + 3))
        ].map(values, values[size(values) - 1].split(',').map(item, name + '=' + item.trim()))[0]))
    # The names of the settings that differ. The order of addresses does not matter.
    - name: differences
      expression: >-
        variables.settings[0].filter(old, !variables.settings[1].exists(new, sets.equivalent(old, new)))
        .map(old, old[0].split('=')[0])
    - name: usesLeases
      expression: "['LOCK_MODE=kubernetes'] in variables.settings[1]"
    - name: changes
      expression: variables.differences.filter(name, name != 'CERTIFICATE_MODE' || variables.usesLeases)
    # A permission counts only in the update that adds it. Helm's also names the generation that it replaces.
    - name: isAllowed
      expression: >-
        !oldObject.metadata.?labels[?'hippocampus.kaidotio.github.io/allow-store-change'].hasValue() &&
        object.metadata.?labels[?'hippocampus.kaidotio.github.io/allow-store-change'].orValue('') in ['true', string(oldObject.metadata.generation)]
  validations:
    - expression: size(variables.changes) == 0 || variables.isAllowed
      messageExpression: >-
        'this changes the store of exactly-one-pod-hook (' + variables.changes.join(', ') + '), so two Pods could hold one key. ' +
        'Keep the earlier values, or stop all guarded Pods and set store.allowChange=true together with the change. ' +
        'Without the chart, give this Deployment the label hippocampus.kaidotio.github.io/allow-store-change: "true" instead' +
        (oldObject.metadata.?labels[?'hippocampus.kaidotio.github.io/allow-store-change'].hasValue()
        ? '. The present permission is used up: first apply the earlier values without it' : '')
      reason: Forbidden
---
# Manifests without the rights for Leases, such as the Kustomize bases, would otherwise cut off the webhook that the
# policy above keeps on Leases.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook-lease-rights
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchLabels:
        app.kubernetes.io/name: exactly-one-pod-hook
        hippocampus.kaidotio.github.io/uses-leases: "true"
    resourceRules:
      - apiGroups: ["", rbac.authorization.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [clusterroles, roles, services]
        scope: "*"
  validations:
    - expression: >-
        request.kind.kind == 'Service' ? dyn(object).spec.?ports.orValue([]).exists(port, port.port == 9444)
        : dyn(object).rules != null && dyn(object).rules.exists(rule,
        (request.kind.kind == 'Role' ? 'leases' : 'tokenreviews') in rule.?resources.orValue([]))
      message: >-
        exactly-one-pod-hook keeps its locks in Leases, and this would stop their holders: first change the store with the
        chart, without store.dropLeaseRights, or uninstall the hook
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
    # The label says which revision a Deployment can fall back to.
    - name: marksAvailable
      expression: >-
        request.resource.resource == 'replicasets' &&
        variables.labels.all(fields, fields.all(name, name == 'hippocampus.kaidotio.github.io/available-revision' ||
        (name in variables.labels[0] && name in variables.labels[1] &&
        variables.labels[0][name] == variables.labels[1][name])))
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
        (name in ['generation', 'labels'] && variables.movesJob) || (name == 'labels' && variables.marksAvailable) ||
        (name in variables.metadata[0] && name in variables.metadata[1] &&
        variables.metadata[0][name] == variables.metadata[1][name]))) &&
        variables.annotations.all(fields, fields.all(name, name in variables.ownAnnotations ||
        (name in variables.annotations[0] && name in variables.annotations[1] &&
        variables.annotations[0][name] == variables.annotations[1][name])))
      message: >-
        exactly-one-pod-hook may change only the annotation hippocampus.kaidotio.github.io/woken-at, label a ReplicaSet as
        available, resume the Jobs that it has queued,
        note their times, leave them to Kueue, and suspend them again until it has marked them as started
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
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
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
        name == 'caBundle' || (name in a.clientConfig && name in b.clientConfig &&
        (name == 'service' || a.clientConfig[name] == b.clientConfig[name])))) &&
        (!has(a.clientConfig.service) ||
        [a.clientConfig.service, b.clientConfig.service].all(fields, fields.all(name, name == 'path' ||
        (name in a.clientConfig.service && name in b.clientConfig.service &&
        a.clientConfig.service[name] == b.clientConfig.service[name])))))))
      message: exactly-one-pod-hook may change only caBundle and the path
      reason: Forbidden
