{{- include "hippocampus.forEachHook" (list . "hippocampus.argo_rollouts_policy") }}
{{- define "hippocampus.argo_rollouts_policy" -}}
{{- $domain := print .name ".kaidotio.github.io" }}
# Refuses a release of an Argo Rollout that could never finish. Argo ends an old Pod only for a new one that is Ready,
# and the hook hands a key over only in a Deployment.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-argo-rollouts
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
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
        object.spec.?template.?metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].orValue('') == 'true' &&
        oldObject.spec.?template != object.spec.?template &&
        ['{{ $domain }}/{{ .guard }}', '{{ $domain }}/key'].all(name,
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
        variables.peak <= {{ if eq .key "semaphore" }}int(variables.annotations['{{ $domain }}/length']){{ else }}1{{ end }} ||
        variables.annotations[?'{{ $domain }}/standby'].orValue('') == 'ready'
    - name: unguarded
      expression: variables.annotations[?'{{ $domain }}/unguarded-containers'].orValue('').findAll('[^,\\s]+')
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
        this release would never finish, because the old Pod keeps the key of {{ .name }} until a new one is Ready: use a
        Deployment, or the strategy canary with maxUnavailable: 1 and without steps, or annotate the Pod template with
        {{ $domain }}/standby: ready
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-argo-rollouts
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-argo-rollouts
  validationActions: [Deny]
{{- end }}
