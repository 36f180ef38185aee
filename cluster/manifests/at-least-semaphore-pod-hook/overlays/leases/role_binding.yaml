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
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: at-least-semaphore-pod-hook
subjects:
  - kind: ServiceAccount
    name: at-least-semaphore-pod-hook
    namespace: at-least-semaphore-pod-hook
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: at-least-semaphore-pod-hook-sidecar
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: at-least-semaphore-pod-hook-sidecar
subjects:
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-0, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-1, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-2, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-3, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-4, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-5, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-6, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-7, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-8, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-9, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-10, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-11, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-12, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-13, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-14, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-15, namespace: at-least-semaphore-pod-hook }
  - { kind: ServiceAccount, name: at-least-semaphore-pod-hook-sidecar-16, namespace: at-least-semaphore-pod-hook }
