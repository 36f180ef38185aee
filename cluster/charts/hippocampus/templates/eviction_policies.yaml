{{- include "hippocampus.forEachHook" (list . "hippocampus.eviction_policies") }}
{{- define "hippocampus.eviction_policies" -}}
{{- $domain := print .name ".kaidotio.github.io" }}
{{- $evicts := eq .key "exactlyOne" }}
# RBAC cannot limit a right to some Pods. Without this policy, the webhook's service account
# could delete any Pod, or change its status.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-eviction
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        scope: "*"
      {{- if $evicts }}
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status]
        scope: "*"
      {{- end }}
  matchConditions:
    # In any namespace, so that the policy still applies if an overlay moves the webhook.
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: isGuarded
      expression: oldObject.metadata.?labels[?'{{ $domain }}/managed'].hasValue()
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
    {{- if $evicts }}
    # No container of the Pod is unguarded by its owner's choice, and none writes to the node or to NFS.
    - name: leavesNothing
      expression: >-
        oldObject.metadata.?annotations[?'{{ $domain }}/unguarded-containers'].orValue('').matches('^[,[:space:]]*$') &&
        oldObject.spec.?volumes.orValue([]).all(volume, !(has(volume.hostPath) || has(volume.nfs)) ||
        (oldObject.spec.?initContainers.orValue([]) + oldObject.spec.containers).all(each,
        each.?volumeMounts.orValue([]).all(mount, mount.name != volume.name || mount.?readOnly.orValue(false))))
    {{- end }}
  validations:
    - expression: {{ include "hippocampus.addsNoFinalizer" . }}
      message: {{ .name }} may not delete with an option that adds a finalizer
      reason: Forbidden
    {{- if not $evicts }}
    - expression: variables.isReplacement
      message: {{ .name }} may delete only guarded Pods of ReplicaSets, StatefulSets and DaemonSets, with their full grace period
      reason: Forbidden
    {{- else }}
    - expression: >-
        variables.isReplacement || variables.isGuarded &&
        oldObject.metadata.?labels[?'{{ $domain }}/condition'].orValue('') == 'unreachable' &&
        oldObject.spec.?nodeName.orValue('') != '' &&
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner, has(owner.controller) && owner.controller)
      message: >-
        {{ .name }} may evict only guarded Pods that have a controller and are labelled as unreachable, and may
        otherwise delete only those of ReplicaSets, StatefulSets and DaemonSets, with their full grace period
      reason: Forbidden
    # The next policy lets the webhook set this condition only if the node is unreachable.
    - expression: >-
        request.operation != 'DELETE' || variables.isReplacement || oldObject.status.?conditions.orValue([]).exists(each,
        each.type == 'DisruptionTarget' && each.status == 'True' && each.?reason.orValue('') == 'NodeUnreachable')
      message: {{ .name }} may delete only Pods that it has given the condition DisruptionTarget
      reason: Forbidden
    # A policy cannot read a claim, so only the webhook checks its driver.
    - expression: >-
        variables.hasFullGracePeriod ||
        (oldObject.spec.?volumes.orValue([]).all(volume,
        {{- if .Values.revokingDrivers }}
        has(volume.persistentVolumeClaim) ||
        {{- end }}
        has(volume.configMap) || has(volume.csi) || has(volume.downwardAPI) || has(volume.emptyDir) ||
        has(volume.hostPath) || has(dyn(volume).image) || has(volume.nfs) || has(volume.projected) ||
        has(volume.secret)) &&
        dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(owner, has(owner.controller) && owner.controller &&
        (owner.kind == 'ReplicaSet' || (owner.kind == 'StatefulSet' &&
        (oldObject.spec.?volumes.orValue([]).exists(volume, has(volume.persistentVolumeClaim)) || variables.leavesNothing)))))
      message: >-
        {{ .name }} may force-delete only Pods of ReplicaSets and StatefulSets without
        {{ if .Values.revokingDrivers }}ephemeral or inline disks{{ else }}persistent volumes{{ end }}, and no StatefulSet's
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
      message: {{ .name }} may change only the condition DisruptionTarget of a Pod's status
      reason: Forbidden
    {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-eviction
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-eviction
  validationActions: [Deny]
{{- if $evicts }}
---
# This one is evaluated once for each Node, for requests of any user. So it selects only the Pods that are about to
# be evicted, and only their status, which the roles `edit` and `admin` cannot write.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-eviction-node
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: Node
  matchConstraints:
    objectSelector:
      matchLabels:
        {{ $domain }}/condition: unreachable
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status]
        scope: "*"
  matchConditions:
    - name: by-the-webhook
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  validations:
    - expression: >-
        params.metadata.name != oldObject.spec.?nodeName.orValue('') ||
        params.spec.?taints.orValue([]).exists(taint,
        taint.key == 'node.kubernetes.io/unreachable' && taint.effect == 'NoExecute')
      message: {{ .name }} may evict only Pods on unreachable nodes
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-eviction-node
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-eviction-node
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
{{- end }}
{{- end }}
