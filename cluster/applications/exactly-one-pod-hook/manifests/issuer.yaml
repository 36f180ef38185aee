# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# The self-signed issuer signs only a private CA, which signs the serving certificate. The CA that
# the API server trusts (caBundle) outlives each serving certificate, so renewals cause no trust
# gap.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: exactly-one-pod-hook-self-signed
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  ca:
    secretName: exactly-one-pod-hook-ca
