# The CA that signs the serving certificate. To use your own CA, name its Secret here.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
spec:
  ca:
    secretName: exactly-one-pod-hook-ca
