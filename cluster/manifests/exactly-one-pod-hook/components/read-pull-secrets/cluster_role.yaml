apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: exactly-one-pod-hook-read-pull-secrets
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
rules:
  - apiGroups:
      - ""
    resources:
      - secrets
      - serviceaccounts
    verbs:
      - get
