# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: v1
kind: Namespace
metadata:
  name: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    # The finalizer of a held Lease would block the namespace's deletion.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
