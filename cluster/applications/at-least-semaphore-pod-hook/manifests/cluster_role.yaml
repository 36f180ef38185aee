# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
rules:
  # The reaper watches Pods that have the sidecar. A policy limits `patch` to two labels.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch]
  # Sidecars are sized to fit their namespaces.
  - apiGroups: [""]
    resources: [limitranges, resourcequotas]
    verbs: [list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # A policy limits `patch` to the secret path.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [at-least-semaphore-pod-hook]
    verbs: [get, patch]
