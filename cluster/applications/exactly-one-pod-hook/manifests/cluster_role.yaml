# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# Adds reading to the roles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: exactly-one-pod-hook-view
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [hippocampus.kaidotio.github.io]
    resources: [locks]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
rules:
  # The controller watches Pods that have the sidecar. A policy limits `patch` to its own labels and
  # scheduling gate, to placing a gated Pod, to removing a terminating Pod
  # from its ReplicaSet, and to failing an outdated Pod of a Job.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch]
  # A policy limits this to the guarded Pods of ReplicaSets, StatefulSets and DaemonSets, with their full grace
  # period, and to guarded Pods on unreachable nodes.
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  # Policies limit this to the condition DisruptionTarget of guarded Pods on unreachable nodes.
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # A policy limits this to removing the volumes of some drivers from the volumesInUse of unreachable nodes, and to
  # fencing them.
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch]
  # Wakes workloads that are missing Pods. A policy limits `patch` to one annotation and one label of guarded ones.
  - apiGroups: [apps]
    resources: [daemonsets, replicasets, statefulsets]
    verbs: [get, list, watch, patch]
  # That policy also lets the webhook resume the Jobs that it has queued, and suspend those that have not started.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, patch]
  # It may also remove their start time, from which Kubernetes would count the deadline of the next attempt.
  - apiGroups: [batch]
    resources: [jobs/status]
    verbs: [patch]
  # Follows rollouts.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, list, watch]
  # A new Pod goes to the node that has its ReadWriteOnce volume.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get]
  # The Pod of an unreachable node is evicted only if that cannot get its disk mounted twice.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers]
    verbs: [get]
  # A Job's Pod counts as a holder once its CronJob has the key.
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [replicationcontrollers]
    verbs: [get, list, watch, patch]
  # A namespace owns the ConfigMap with its saved image commands.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # Sidecars are sized to fit their namespaces.
  - apiGroups: [""]
    resources: [limitranges, resourcequotas]
    verbs: [list, watch]
  # Warnings say why a resumed Job or its Pod cannot start.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # A policy limits these to the webhook's own Events.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Reports each key in its namespace.
  - apiGroups: [hippocampus.kaidotio.github.io]
    resources: [locks]
    verbs: [list, watch, create, patch, delete]
  # A policy limits `patch` to the secret path.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [exactly-one-pod-hook]
    verbs: [get, patch]
  # `guard off` holds a key with a policy.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies]
    verbs: [list, watch]
