# Generated from cluster/manifests/exactly-one-pod-hook/components/read-pull-secrets/cluster_role.yaml by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: at-least-semaphore-pod-hook-read-pull-secrets
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/part-of: hippocampus
rules:
  - apiGroups:
      - ""
    resources:
      - secrets
      - serviceaccounts
    verbs:
      - get
