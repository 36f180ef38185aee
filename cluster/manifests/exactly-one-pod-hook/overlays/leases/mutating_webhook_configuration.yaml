# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
  annotations:
    # Otherwise AKS hides namespaces with the label control-plane from the webhook.
    admissions.enforcer/disabled: "true"
# There is no caBundle here, so an upgrade keeps the one that the webhook or cert-manager wrote.
# There is no namespaceSelector either: AKS can edit that field, and server-side apply would conflict.
webhooks:
  # The webhook writes a secret path here, by which it recognizes the API server. A failed call must
  # be ignored, because its error would show the path to users. The last entry refuses the Pod instead.
  - name: exactly-one-pod-hook.kaidotio.github.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: exactly-one-pod-hook
        namespace: exactly-one-pod-hook
        port: 443
    rules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: Namespaced
    # Evaluated in the API server, so other Pods never depend on this webhook.
    matchConditions:
      - name: not-an-excluded-namespace
        expression: "!(request.namespace in ['kube-system', 'exactly-one-pod-hook'])"
      # The webhook removes its labels from an unguarded Pod, such as a copy for debugging.
      - name: guarded-or-marked
        expression: >-
          (has(object.metadata.annotations) &&
          'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod' in object.metadata.annotations &&
          object.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'] == 'true' &&
          !('kubernetes.io/config.mirror' in object.metadata.annotations)) ||
          (has(object.metadata.labels) &&
          ['managed', 'lock-id', 'queue', 'condition'].map(name, 'exactly-one-pod-hook.kaidotio.github.io/' + name).exists(name,
          name in object.metadata.labels))
    failurePolicy: Ignore
    matchPolicy: Equivalent
    reinvocationPolicy: IfNeeded
    sideEffects: NoneOnDryRun
    timeoutSeconds: 5
  # Queues Jobs, and warns about workloads that cannot roll out or whose Pods will be refused. It rejects only a
  # Job for which the queue has no room, and a new Pod template that is known to get no running Pod. It also keeps
  # the Deployment controller from giving up the old ReplicaSet during a handover.
  - name: workloads.exactly-one-pod-hook.kaidotio.github.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: exactly-one-pod-hook
        namespace: exactly-one-pod-hook
        port: 443
    rules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - daemonsets
          - deployments
          - statefulsets
        scope: Namespaced
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - replicasets
        scope: Namespaced
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - cronjobs
          - jobs
        scope: Namespaced
    matchConditions:
      - name: not-an-excluded-namespace
        expression: "!(request.namespace in ['kube-system', 'exactly-one-pod-hook'])"
      # A new Job loses the hook's labels.
      - name: guarded-or-marked
        expression: >-
          [has(object.spec.jobTemplate) ? object.spec.jobTemplate.spec.template : object.spec.template]
          .exists(t, has(t.metadata) && has(t.metadata.annotations) &&
          'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod' in t.metadata.annotations &&
          t.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'] == 'true') ||
          (oldObject == null && has(object.kind) && object.kind == 'Job' && has(object.metadata.labels) &&
          ['managed', 'lock-id', 'queue', 'condition'].map(name, 'exactly-one-pod-hook.kaidotio.github.io/' + name).exists(name,
          name in object.metadata.labels))
      - name: not-a-replica-set-unless-it-loses-unavailable-pods
        expression: >-
          !has(object.kind) || object.kind != 'ReplicaSet' || (object.spec.replicas < oldObject.spec.replicas &&
          (!has(oldObject.status.availableReplicas) || oldObject.status.availableReplicas < oldObject.spec.replicas))
      # The queue moves its Jobs without calling itself.
      - name: not-by-the-webhook
        expression: >-
          oldObject == null || !has(object.kind) || object.kind != 'Job' ||
          !request.userInfo.username.matches('^system:serviceaccount:[^:]+:exactly-one-pod-hook$')
      # Controllers update metadata, such as finalizers. That matters only if it adds our annotations, which the
      # webhook may warn about.
      - name: changed
        expression: >-
          oldObject == null || object.spec != oldObject.spec ||
          (has(object.metadata.annotations) && object.metadata.annotations.exists(name,
          name.startsWith('exactly-one-pod-hook.') &&
          !(has(oldObject.metadata.annotations) && name in oldObject.metadata.annotations)))
    failurePolicy: Ignore
    matchPolicy: Equivalent
    reinvocationPolicy: Never
    sideEffects: None
    timeoutSeconds: 5
  # Called only if the first entry has failed. This call always fails too, and tells the user why.
  - name: fail-closed.exactly-one-pod-hook.kaidotio.github.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: exactly-one-pod-hook
        namespace: exactly-one-pod-hook
        path: /mutate
        port: 443
    rules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: Namespaced
    # Evaluated in the API server, so other Pods never depend on this webhook.
    matchConditions:
      - name: not-an-excluded-namespace
        expression: "!(request.namespace in ['kube-system', 'exactly-one-pod-hook'])"
      # The ValidatingAdmissionPolicy has the same conditions, apart from the last.
      - name: guarded
        expression: >-
          has(object.metadata.annotations) &&
          'exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod' in object.metadata.annotations &&
          object.metadata.annotations['exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod'] == 'true'
      - name: not-a-mirror-pod
        expression: >-
          !has(object.metadata.annotations) ||
          !('kubernetes.io/config.mirror' in object.metadata.annotations)
      # The Pod has no sidecar, or one that the client sent. The API server records that in
      # managedFields, and the webhook removes the record when it replaces the sidecar.
      - name: not-reviewed
        expression: >-
          (!(has(object.spec.initContainers) &&
          object.spec.initContainers.exists(c, c.name == 'exactly-one-pod-sidecar')) &&
          !(has(object.spec.containers) &&
          object.spec.containers.exists(c, c.name == 'exactly-one-pod-sidecar'))) ||
          (has(object.metadata.managedFields) && object.metadata.managedFields.exists(m,
          has(m.fieldsV1) && 'f:spec' in m.fieldsV1 && ['f:containers', 'f:initContainers'].exists(field,
          field in m.fieldsV1['f:spec'] &&
          'k:{"name":"exactly-one-pod-sidecar"}' in m.fieldsV1['f:spec'][field])))
    failurePolicy: Fail
    matchPolicy: Equivalent
    reinvocationPolicy: Never
    sideEffects: None
    timeoutSeconds: 5
