{{- include "hippocampus.forEachHook" (list . "hippocampus.removal_policy") }}
{{- define "hippocampus.removal_policy" -}}
{{- $domain := print .name ".kaidotio.github.io" }}
# Warns about an update that removes the guard, or that opts in outside the Pod template, also while the webhook is
# down. It refuses nothing: see the policies {{ .name }}-overlap and {{ .name }}-opt-in for that.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .name }}-removal
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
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
        .exists(each, each.?metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].hasValue())
  variables:
    # Of the old Pod template, and of the new one.
    - name: values
      expression: >-
        [dyn(oldObject), dyn(object)].map(each, (has(each.spec.jobTemplate) ? each.spec.jobTemplate : each)
        .spec.template.?metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].orValue(''))
    - name: removesGuard
      expression: >-
        variables.values[0] == 'true' && variables.values[1] != 'true' &&
        !(request.namespace in ['kube-system', '{{ .name }}'])
  validations:
    - expression: >-
        variables.values[1] != '' || !object.metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].hasValue() ||
        oldObject.metadata.?annotations[?'{{ $domain }}/{{ .guard }}'].hasValue()
      message: >-
        the Pods will not be guarded, and the next change of their template will be refused: move the annotations of
        {{ .name }} to the Pod template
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .name }}-removal
  labels: {{- include "hippocampus.labels" . | nindent 4 }}
spec:
  policyName: {{ .name }}-removal
  validationActions: [Warn]
{{- end }}
