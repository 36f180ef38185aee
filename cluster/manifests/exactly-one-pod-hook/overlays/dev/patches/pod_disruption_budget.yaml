# One of the two replicas, and more if you scale the Deployment up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
spec:
  maxUnavailable: 50%
