# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
spec:
  priorityLevelConfiguration:
    name: at-least-semaphore-pod-hook
  matchingPrecedence: 1000
  # Separates TokenReviews, which any Pod can cause, from Lease requests.
  distinguisherMethod:
    type: ByNamespace
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: at-least-semaphore-pod-hook
            namespace: at-least-semaphore-pod-hook
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: ["*"]
          namespaces: [at-least-semaphore-pod-hook]
        - apiGroups: [authentication.k8s.io]
          resources: [tokenreviews]
          verbs: [create]
          clusterScope: true
        # A sidecar is authenticated by its token and its Pod.
        - apiGroups: [""]
          resources: [pods, serviceaccounts/token]
          verbs: [get, create]
          namespaces: ["*"]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: at-least-semaphore-pod-hook-sidecar
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
spec:
  priorityLevelConfiguration:
    name: at-least-semaphore-pod-hook-sidecar
  matchingPrecedence: 1000
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-0, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-1, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-2, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-3, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-4, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-5, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-6, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-7, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-8, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-9, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-10, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-11, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-12, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-13, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-14, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-15, namespace: at-least-semaphore-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: at-least-semaphore-pod-hook-sidecar-16, namespace: at-least-semaphore-pod-hook } }
      resourceRules:
        - apiGroups: ["*"]
          resources: ["*"]
          verbs: ["*"]
          namespaces: ["*"]
          clusterScope: true
      nonResourceRules:
        - nonResourceURLs: ["*"]
          verbs: ["*"]
