# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/namespace.yaml by `make hook-manifests`. Do not edit.
apiVersion: v1
kind: Namespace
metadata:
  name: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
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
