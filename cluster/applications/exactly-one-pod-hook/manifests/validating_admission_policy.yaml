# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# A safety net: rejects a guarded Pod that has no sidecar, for example because another webhook
# removed it or this webhook's configuration is missing. Also rejects a new image for a container
# whose command the webhook took from the old image.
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
          - UPDATE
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
        request.operation == 'UPDATE' ||
        (has(object.spec.initContainers) &&
        object.spec.initContainers.exists(c, c.name == 'exactly-one-pod-sidecar')) ||
        object.spec.containers.exists(c, c.name == 'exactly-one-pod-sidecar')
      message: >-
        this Pod is annotated exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true" but
        has no container exactly-one-pod-sidecar: the exactly-one-pod-hook webhook did not see
        it, or another webhook removed the sidecar
      reason: Forbidden
    # The annotation is a JSON object without white space, keyed by container name.
    - expression: >-
        request.operation == 'CREATE' || !has(oldObject.metadata.annotations) ||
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
---
# RBAC cannot limit `patch` to one label. Without this policy, the webhook's service account could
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
    - name: holder
      expression: "'exactly-one-pod-hook.kaidotio.github.io/holder'"
    - name: metadata
      expression: dyn(object.metadata)
    - name: oldMetadata
      expression: dyn(oldObject.metadata)
    - name: labels
      expression: "has(object.metadata.labels) ? object.metadata.labels : {}"
    - name: oldLabels
      expression: "has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}"
  validations:
    - expression: "'exactly-one-pod-hook.kaidotio.github.io/managed' in variables.oldLabels"
      message: exactly-one-pod-hook may change only Pods that have its sidecar
      reason: Forbidden
    - expression: >-
        object.spec == oldObject.spec &&
        [variables.metadata, variables.oldMetadata].all(fields, fields.all(name,
        name in ['labels', 'managedFields'] ||
        (name in variables.metadata && name in variables.oldMetadata &&
        variables.metadata[name] == variables.oldMetadata[name]))) &&
        [variables.labels, variables.oldLabels].all(labels, labels.all(name,
        name == variables.holder ||
        (name in variables.labels && name in variables.oldLabels &&
        variables.labels[name] == variables.oldLabels[name])))
      message: exactly-one-pod-hook may change only the label exactly-one-pod-hook.kaidotio.github.io/holder
      reason: Forbidden
