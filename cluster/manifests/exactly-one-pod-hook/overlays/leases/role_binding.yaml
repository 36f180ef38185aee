# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: exactly-one-pod-hook
subjects:
  - kind: ServiceAccount
    name: exactly-one-pod-hook
    namespace: exactly-one-pod-hook
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: exactly-one-pod-hook-sidecar
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: exactly-one-pod-hook-sidecar
subjects:
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-0, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-1, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-2, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-3, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-4, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-5, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-6, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-7, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-8, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-9, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-10, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-11, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-12, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-13, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-14, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-15, namespace: exactly-one-pod-hook }
  - { kind: ServiceAccount, name: exactly-one-pod-hook-sidecar-16, namespace: exactly-one-pod-hook }
