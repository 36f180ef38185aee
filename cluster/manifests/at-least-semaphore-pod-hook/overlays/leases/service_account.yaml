# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
# The webhook gives sidecars tokens of these accounts, so that they do not depend on their Pods' accounts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-0
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-1
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-2
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-3
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-4
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-5
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-6
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-7
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-8
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-9
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-10
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-11
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-12
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-13
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-14
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-15
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: at-least-semaphore-pod-hook-sidecar-16
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
automountServiceAccountToken: false
