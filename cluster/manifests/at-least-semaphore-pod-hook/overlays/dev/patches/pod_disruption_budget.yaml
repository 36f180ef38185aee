# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/patches/pod_disruption_budget.yaml by `make hook-manifests`. Do not edit.
# One of the two replicas, and more if you scale the Deployment up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  maxUnavailable: 50%
