apiVersion: v1
kind: Namespace
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
    istio-injection: enabled
    # The container istio-init needs NET_ADMIN. With Istio's CNI plugin, enforce `restricted`.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
  annotations:
    # It has the store, which running Pods still need after a prune.
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
