# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: exactly-one-pod-hook
subjects:
  - kind: ServiceAccount
    name: exactly-one-pod-hook
    namespace: exactly-one-pod-hook
