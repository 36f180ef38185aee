# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/patches/issuer.yaml by `make hook-manifests`. Do not edit.
# The CA that signs the serving certificate. To use your own CA, name its Secret here.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  ca:
    secretName: at-least-semaphore-pod-hook-ca
