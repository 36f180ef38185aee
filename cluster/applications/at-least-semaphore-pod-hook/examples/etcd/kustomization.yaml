# A three-member etcd cluster, for trying the hooks or as a template. Based on
# https://etcd.io/docs/v3.5/op-guide/kubernetes/. It stores only locks: the semaphore also needs a
# Redis server for its permits.
#
# Create the namespace hippocampus-etcd, and apply this folder with `kubectl apply -k`. The members
# are hippocampus-etcd-N.hippocampus-etcd.hippocampus-etcd.svc.cluster.local:2379, with N from 0 to 2.
# The hooks' dev overlays deny egress to them until you allow port 2379 in network_policy.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: hippocampus-etcd
labels:
  - pairs:
      app.kubernetes.io/name: hippocampus-etcd
      app.kubernetes.io/component: etcd
      app.kubernetes.io/part-of: hippocampus
    includeTemplates: true
resources:
  - network_policy.yaml
  - pod_disruption_budget.yaml
  - service.yaml
  - stateful_set.yaml
