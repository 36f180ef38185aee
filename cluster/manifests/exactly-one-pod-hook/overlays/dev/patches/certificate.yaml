# Renews every 10 days instead of every 60, so that renewal problems appear here first.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
spec:
  duration: 960h
  renewBefore: 720h
