# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/patches/certificate.yaml by `make hook-manifests`. Do not edit.
# Renews every 10 days instead of every 60, so that renewal problems appear here first.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  duration: 960h
  renewBefore: 720h
