# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: exactly-one-pod-hook-high
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: exactly-one-pod-hook
value: 1000000000
# The replicas go first, and are evicted last. But they move and are updated without ending another Pod.
preemptionPolicy: Never
description: Guarded Pods cannot start without this webhook.
