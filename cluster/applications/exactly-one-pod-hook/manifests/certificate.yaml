# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: exactly-one-pod-hook-ca
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  secretName: exactly-one-pod-hook-ca
  commonName: exactly-one-pod-hook-ca
  isCA: true
  duration: 87600h
  renewBefore: 8760h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: exactly-one-pod-hook-self-signed
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  secretName: exactly-one-pod-hook-serving-cert
  dnsNames:
    - exactly-one-pod-hook.exactly-one-pod-hook.svc
    - exactly-one-pod-hook.exactly-one-pod-hook.svc.cluster.local
  duration: 2160h
  renewBefore: 720h
  usages:
    - digital signature
    - server auth
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: exactly-one-pod-hook
