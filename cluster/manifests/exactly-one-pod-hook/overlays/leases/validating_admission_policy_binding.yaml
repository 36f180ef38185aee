# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-argo-rollouts
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-argo-rollouts
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-config-map
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-config-map
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-priority
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-priority
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-disks
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-disks
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-fences
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-fences
  paramRef:
    selector:
      matchLabels:
        hippocampus.kaidotio.github.io/fenced-disks: "true"
    parameterNotFoundAction: Allow
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-eviction
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-eviction
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-eviction-node
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-eviction-node
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-marks
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-marks
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-opt-in
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-opt-in
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-overlap
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-overlap
  matchResources:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments]
        scope: "*"
  paramRef:
    # Each Pod slows down every update, so this leaves out those of Jobs and of the queue. A deferred Pod starts
    # nothing while its workload has unguarded Pods.
    selector:
      matchExpressions:
        - {key: exactly-one-pod-hook.kaidotio.github.io/managed, operator: Exists}
        - {key: pod-template-hash, operator: Exists}
        - {key: exactly-one-pod-hook.kaidotio.github.io/condition, operator: NotIn, values: [deferred]}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-overlap-daemon-sets
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-overlap
  matchResources:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [daemonsets]
        scope: "*"
  paramRef:
    # Each Pod slows down every update, so this leaves out those of Jobs and of the queue. A deferred Pod starts
    # nothing while its workload has unguarded Pods.
    selector:
      matchExpressions:
        - {key: exactly-one-pod-hook.kaidotio.github.io/managed, operator: Exists}
        - {key: controller-revision-hash, operator: Exists}
        - {key: exactly-one-pod-hook.kaidotio.github.io/condition, operator: NotIn, values: [deferred]}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-events
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-events
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-finalizers
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-finalizers
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-holder-label
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-holder-label
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-removal
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-removal
  validationActions: [Warn]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-reports
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-reports
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-secret
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-secret
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-renewal
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-renewal
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-token
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-token
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-spread
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-spread
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-store
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-store
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-lease-rights
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-lease-rights
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-wake
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-wake
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-client-config
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook-client-config
  validationActions: [Deny]
