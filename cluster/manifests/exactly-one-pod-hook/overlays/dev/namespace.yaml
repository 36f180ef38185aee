apiVersion: v1
kind: Namespace
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
    istio-injection: enabled
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    # It has the store, which running Pods still need after a prune.
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
