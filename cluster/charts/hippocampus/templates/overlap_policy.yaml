{{- include "hippocampus.forEachHook" (list . "hippocampus.overlap_policy") }}
{{- define "hippocampus.overlap_policy" -}}
{{- $domain := print .name ".kaidotio.github.io" }}
# Refuses an update that would roll out unguarded Pods beside a guarded one, also while the webhook is down. The API
# server evaluates it once for each Pod that a binding selects in the workload's namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-overlap
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: Pod
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, {{ .name }}]}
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
        spec.template.?metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].orValue('') != 'true' &&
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
        variables.pod.metadata.labels[?'{{ $domain }}/condition'].orValue('') == 'unreachable'))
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
        'this would start a Pod without the guard of {{ .name }} while the guarded Pod ' + variables.pod.metadata.name +
        ' may still run. ' + (variables.isDeployment
        ? 'Either stop the old Pod first, and keep that strategy in your update: `' + variables.kubectl +
        ' patch deployment/' + request.name + ' -p \'{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}\'`. ' +
        'Or run `' + variables.kubectl + ' scale deployment/' + request.name + ' --replicas=0 && ' + variables.kubectl +
        ' wait pod -l pod-template-hash=' + variables.hash + ' --for=delete --timeout=10m`, repeat your update, and scale up again'
        : 'Stop the old Pod first, and keep that strategy in your update: `' + variables.kubectl + ' patch daemonset/' +
        request.name + ' -p \'{"spec":{"updateStrategy":{"rollingUpdate":{"maxSurge":0,"maxUnavailable":1}}}}\'`')
      reason: Forbidden
{{- range $binding := list (list "" "deployments" "pod-template-hash") (list "-daemon-sets" "daemonsets" "controller-revision-hash") }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $.name }}-overlap{{ first $binding }}
  labels: {{- include "hippocampus.labels" $ | nindent 4 }}
spec:
  policyName: {{ $.name }}-overlap
  matchResources:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [{{ index $binding 1 }}]
        scope: "*"
  paramRef:
    # Each Pod slows down every update, so this leaves out those of Jobs and of the queue. A deferred Pod starts
    # nothing while its workload has unguarded Pods.
    selector:
      matchExpressions:
        - {key: {{ $domain }}/managed, operator: Exists}
        - {key: {{ last $binding }}, operator: Exists}
        - {key: {{ $domain }}/condition, operator: NotIn, values: [deferred]}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
{{- end }}
{{- end }}
