# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
    hippocampus.kaidotio.github.io/uses-leases: "true"
rules:
  # Spreads the witnesses again after a drain. A policy limits this to one annotation of the Pod template.
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [exactly-one-pod-hook]
    verbs: [patch]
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
    resourceNames: ["exactly-one-pod-hook-sidecar-0","exactly-one-pod-hook-sidecar-1","exactly-one-pod-hook-sidecar-2","exactly-one-pod-hook-sidecar-3","exactly-one-pod-hook-sidecar-4","exactly-one-pod-hook-sidecar-5","exactly-one-pod-hook-sidecar-6","exactly-one-pod-hook-sidecar-7","exactly-one-pod-hook-sidecar-8","exactly-one-pod-hook-sidecar-9","exactly-one-pod-hook-sidecar-10","exactly-one-pod-hook-sidecar-11","exactly-one-pod-hook-sidecar-12","exactly-one-pod-hook-sidecar-13","exactly-one-pod-hook-sidecar-14","exactly-one-pod-hook-sidecar-15","exactly-one-pod-hook-sidecar-16"]
    verbs: [create]
  # A policy binds those tokens to this empty Secret, so that its deletion revokes them.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [exactly-one-pod-hook-tokens]
    verbs: [create, patch, delete]
  # Sidecars get the Service's ClusterIP, so that they do not depend on DNS.
  - apiGroups: [""]
    resources: [services]
    resourceNames: [exactly-one-pod-hook]
    verbs: [get]
  # A policy limits `create` to the Secret below.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [exactly-one-pod-hook-certificates]
    verbs: [get, update]
---
# Lets a holder renew its lock, or release its lock or permit, while the webhook is out of reach. The
# policy below limits this right, and the webhook revokes all tokens unless that policy is enforced.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: exactly-one-pod-hook-sidecar
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [patch]
