# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: at-least-semaphore-pod-hook
subjects:
  - kind: ServiceAccount
    name: at-least-semaphore-pod-hook
    namespace: at-least-semaphore-pod-hook
