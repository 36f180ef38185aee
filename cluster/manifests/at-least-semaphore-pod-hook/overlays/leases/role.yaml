# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
    hippocampus.kaidotio.github.io/uses-leases: "true"
rules:
  # The commands of images are saved for registry outages. A policy keeps the webhook from writing any
  # other ConfigMap, such as an administrator's limits.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: ["at-least-semaphore-pod-hook-sidecar-0","at-least-semaphore-pod-hook-sidecar-1","at-least-semaphore-pod-hook-sidecar-2","at-least-semaphore-pod-hook-sidecar-3","at-least-semaphore-pod-hook-sidecar-4","at-least-semaphore-pod-hook-sidecar-5","at-least-semaphore-pod-hook-sidecar-6","at-least-semaphore-pod-hook-sidecar-7","at-least-semaphore-pod-hook-sidecar-8","at-least-semaphore-pod-hook-sidecar-9","at-least-semaphore-pod-hook-sidecar-10","at-least-semaphore-pod-hook-sidecar-11","at-least-semaphore-pod-hook-sidecar-12","at-least-semaphore-pod-hook-sidecar-13","at-least-semaphore-pod-hook-sidecar-14","at-least-semaphore-pod-hook-sidecar-15","at-least-semaphore-pod-hook-sidecar-16"]
    verbs: [create]
  # A policy binds those tokens to this empty Secret, so that its deletion revokes them.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [at-least-semaphore-pod-hook-tokens]
    verbs: [create, patch, delete]
  # Sidecars get the Service's ClusterIP, so that they do not depend on DNS.
  - apiGroups: [""]
    resources: [services]
    resourceNames: [at-least-semaphore-pod-hook]
    verbs: [get]
  # A policy limits `create` to the Secret below.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [at-least-semaphore-pod-hook-certificates]
    verbs: [get, update]
---
# Lets a holder renew its lock, or release its lock or permit, while the webhook is out of reach. The
# policy below limits this right, and the webhook revokes all tokens unless that policy is enforced.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: at-least-semaphore-pod-hook-sidecar
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [patch]
