{{- include "hippocampus.forEachHook" (list . "hippocampus.disk_policy") }}
{{- define "hippocampus.disk_policy" -}}
{{- if and (eq .key "exactlyOne") .Values.revokingDrivers }}
{{- $fences := "hippocampus.kaidotio.github.io/fenced-disks" }}
{{- $kubelet := "volumes.kubernetes.io/controller-managed-attach-detach" }}
# RBAC cannot limit a right to one field. Without this policy, the webhook's service account could change the status
# and the labels of any Node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-disks
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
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
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .name }}$')
  variables:
    - name: before
      expression: oldObject.status.?volumesInUse.orValue([])
    - name: after
      expression: object.status.?volumesInUse.orValue([])
    - name: attached
      expression: oldObject.status.?volumesAttached.orValue([]).map(each, each.name)
    - name: oldFences
      expression: oldObject.metadata.?annotations[?'{{ $fences }}'].orValue('')
    - name: newFences
      expression: object.metadata.?annotations[?'{{ $fences }}'].orValue('')
    - name: oldLines
      expression: variables.oldFences.split('\n')
    - name: addedLines
      expression: >-
        variables.newFences == '' ? [] : variables.newFences.split('\n').filter(line, !(line in variables.oldLines))
    - name: oldKubelet
      expression: oldObject.metadata.?annotations[?'{{ $kubelet }}'].orValue('')
    - name: newKubelet
      expression: object.metadata.?annotations[?'{{ $kubelet }}'].orValue('')
  validations:
    # On any other node, the webhook can only lift fences.
    - expression: >-
        (variables.before == variables.after && variables.addedLines.size() == 0 &&
        variables.newFences.size() <= variables.oldFences.size()) ||
        oldObject.spec.?taints.orValue([]).exists(taint,
        taint.key == 'node.kubernetes.io/unreachable' && taint.effect == 'NoExecute')
      message: {{ .name }} may change only the status of unreachable nodes
      reason: Forbidden
    # A request for the status can also change the metadata.
    - expression: >-
        [[dyn(object).metadata, dyn(oldObject).metadata], [dyn(object).status, dyn(oldObject).status]].all(pair,
        pair.all(fields, fields.all(name, name in ['managedFields', 'volumesInUse', 'labels', 'annotations'] ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name])))) &&
        [[object.metadata.?labels.orValue({}), oldObject.metadata.?labels.orValue({})]].all(pair,
        pair.all(fields, fields.all(name, name == '{{ $fences }}' ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name])))) &&
        [[object.metadata.?annotations.orValue({}), oldObject.metadata.?annotations.orValue({})]].all(pair,
        pair.all(fields, fields.all(name, name in ['{{ $fences }}', '{{ $kubelet }}'] ||
        (name in pair[0] && name in pair[1] && pair[0][name] == pair[1][name]))))
      message: {{ .name }} may change only a node's volumesInUse, fenced-disks and controller-managed-attach-detach
      reason: Forbidden
    # A kubelet restores the spelling `true` when it starts. Kubernetes only asks whether the annotation exists.
    - expression: >-
        (variables.oldKubelet == variables.newKubelet &&
        ('{{ $kubelet }}' in oldObject.metadata.?annotations.orValue({})) ==
        ('{{ $kubelet }}' in object.metadata.?annotations.orValue({}))) ||
        (variables.oldKubelet == 'True' && variables.newKubelet == 'true') ||
        (variables.oldKubelet == 'true' && variables.newKubelet == 'True' && variables.addedLines.size() > 0)
      message: {{ .name }} may only respell controller-managed-attach-detach, and as True only with a new fence
      reason: Forbidden
    - expression: >-
        object.metadata.?labels[?'{{ $fences }}'].orValue('') == (variables.newFences == '' ? '' : 'true')
      message: {{ .name }} must set the label fenced-disks exactly on the nodes that have fences
      reason: Forbidden
    - expression: >-
        variables.addedLines.all(line, variables.attached.exists(volume, line.endsWith(' ' + volume) &&
        {{ toJson .Values.revokingDrivers }}.exists(driver, volume.startsWith('kubernetes.io/csi/' + driver + '^'))))
      message: {{ .name }} may only fence attached volumes of the chart's revokingDrivers
      reason: Forbidden
    - expression: >-
        variables.after.all(volume, volume in variables.before) &&
        variables.before.all(volume, volume in variables.after || (volume in variables.attached &&
        {{ toJson .Values.revokingDrivers }}.exists(driver, volume.startsWith('kubernetes.io/csi/' + driver + '^'))))
      message: {{ .name }} may only remove attached volumes of the chart's revokingDrivers from volumesInUse
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-disks
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-disks
  validationActions: [Deny]
---
# A kubelet gives a Pod the mount that it still has of a disk, even if the disk has been on another node since. But it
# first waits for the disk's VolumeAttachment. So this keeps every Pod, guarded or not, from such a mount.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-fences
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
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
        !('\n' + params.metadata.?annotations[?'{{ $fences }}'].orValue('')).contains(
        '\n' + params.?status.?nodeInfo.?bootID.orValue('') + ' ' + object.metadata.name + ' ')
      message: >-
        This disk was taken from the node while it was unreachable, and the node may still have its stale mount.
        The disk can be attached there again once the node has unmounted it, or has rebooted.
        If its kubelet has restarted, only a reboot counts.
        A Pod that waits for it there prevents the unmount. Delete it, and keep its replacement off the node until
        this disk has left the Node's annotation {{ $fences }}.
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-fences
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-fences
  paramRef:
    selector:
      matchLabels:
        {{ $fences }}: "true"
    parameterNotFoundAction: Allow
  validationActions: [Deny]
{{- end }}
{{- end }}
