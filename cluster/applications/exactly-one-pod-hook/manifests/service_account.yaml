# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
automountServiceAccountToken: false
