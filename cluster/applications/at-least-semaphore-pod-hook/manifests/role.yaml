# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
rules:
  # The commands of images are saved for registry outages. A policy keeps the webhook from writing any
  # other ConfigMap, such as an administrator's limits.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, update]
