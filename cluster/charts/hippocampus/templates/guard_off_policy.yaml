{{- include "hippocampus.forEachHook" (list . "hippocampus.guard_off_policy") }}
{{- define "hippocampus.guard_off_policy" -}}
# While `guard off` is in force, a GitOps tool must not put the old manifest back. Kubernetes would first scale the
# unguarded Pods to its replicas, and then replace them with Pods that a broken hook refuses.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-guard-off
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: hippocampus.kaidotio.github.io/guard, operator: Exists}
    resourceRules:
      - apiGroups: [apps, batch]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [cronjobs, deployments, statefulsets]
        scope: "*"
  variables:
    - name: spec
      expression: dyn(object).spec
    - name: job
      expression: "has(variables.spec.jobTemplate) ? variables.spec.jobTemplate.spec : variables.spec"
    - name: position
      expression: object.metadata.?labels[?'hippocampus.kaidotio.github.io/guard'].orValue('on')
    - name: isStopped
      expression: >-
        [variables.spec, dyn(oldObject).spec].map(spec, spec.?replicas.orValue(1) == 0 || spec.?suspend.orValue(false))
  validations:
    # `guard on` first stops the workload, and then removes the label.
    - expression: >-
        variables.isStopped[0] || (variables.position == 'on' && variables.isStopped[1]) ||
        (variables.position == 'off' && variables.spec.?replicas.orValue(1) == 1 &&
        variables.spec.?strategy.?type.orValue('Recreate') == 'Recreate' &&
        variables.spec.?concurrencyPolicy.orValue('Forbid') == 'Forbid' && variables.job.?parallelism.orValue(1) <= 1 &&
        variables.job.template.?metadata.?annotations[?'{{ .name }}.kaidotio.github.io/{{ .guard }}'].orValue('') != 'true')
      message: >-
        the guard of this workload is turned off, so it can have only one Pod at a time, without the guard: to go back,
        run `scripts/deploy/guard on`
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-guard-off
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-guard-off
  validationActions: [Deny]
{{- end }}
