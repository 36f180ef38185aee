# A safety net: rejects a guarded Pod that has no sidecar, for example because another webhook
# removed it or this webhook's configuration is missing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exactly-one-pod-hook
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-system
            - exactly-one-pod-hook
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: Namespaced
  matchConditions:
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
        (has(object.spec.initContainers) &&
        object.spec.initContainers.exists(c, c.name == 'exactly-one-pod-sidecar')) ||
        object.spec.containers.exists(c, c.name == 'exactly-one-pod-sidecar')
      message: >-
        this Pod is annotated exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true" but
        carries no container exactly-one-pod-sidecar: the exactly-one-pod-hook webhook did not see
        it, or another webhook removed the sidecar
      reason: Forbidden
