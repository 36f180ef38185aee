# Generated from cluster/manifests/exactly-one-pod-hook/components/read-pull-secrets/cluster_role_binding.yaml by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: at-least-semaphore-pod-hook-read-pull-secrets
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/part-of: hippocampus
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: at-least-semaphore-pod-hook-read-pull-secrets
subjects:
  - kind: ServiceAccount
    name: at-least-semaphore-pod-hook
    namespace: at-least-semaphore-pod-hook
