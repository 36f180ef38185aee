# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  priorityLevelConfiguration:
    name: exactly-one-pod-hook
  matchingPrecedence: 1000
  # Separates TokenReviews, which any Pod can cause, from Lease requests.
  distinguisherMethod:
    type: ByNamespace
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: exactly-one-pod-hook
            namespace: exactly-one-pod-hook
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: ["*"]
          namespaces: [exactly-one-pod-hook]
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
  name: exactly-one-pod-hook-sidecar
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
spec:
  priorityLevelConfiguration:
    name: exactly-one-pod-hook-sidecar
  matchingPrecedence: 1000
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-0, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-1, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-2, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-3, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-4, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-5, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-6, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-7, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-8, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-9, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-10, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-11, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-12, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-13, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-14, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-15, namespace: exactly-one-pod-hook } }
        - { kind: ServiceAccount, serviceAccount: { name: exactly-one-pod-hook-sidecar-16, namespace: exactly-one-pod-hook } }
      resourceRules:
        - apiGroups: ["*"]
          resources: ["*"]
          verbs: ["*"]
          namespaces: ["*"]
          clusterScope: true
      nonResourceRules:
        - nonResourceURLs: ["*"]
          verbs: ["*"]
