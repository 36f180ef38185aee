# The self-signed issuer signs only a private CA, which signs the serving certificate. The CA that
# the API server trusts (caBundle) outlives each serving certificate, so renewals cause no trust
# gap.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: at-least-semaphore-pod-hook-self-signed
  namespace: at-least-semaphore-pod-hook
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  ca:
    secretName: at-least-semaphore-pod-hook-ca
