# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: at-least-semaphore-pod-hook-ca
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  secretName: at-least-semaphore-pod-hook-ca
  commonName: at-least-semaphore-pod-hook-ca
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
    name: at-least-semaphore-pod-hook-self-signed
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  secretName: at-least-semaphore-pod-hook-serving-cert
  dnsNames:
    - at-least-semaphore-pod-hook.at-least-semaphore-pod-hook.svc
    - at-least-semaphore-pod-hook.at-least-semaphore-pod-hook.svc.cluster.local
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
    name: at-least-semaphore-pod-hook
