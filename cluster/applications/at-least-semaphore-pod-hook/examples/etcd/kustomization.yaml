# A three-member etcd cluster, for trying the hooks without Redis or as a template. Based on
# https://etcd.io/docs/v3.5/op-guide/kubernetes/.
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
