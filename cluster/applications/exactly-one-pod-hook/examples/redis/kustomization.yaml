# Three independent Redis masters, for trying the hook or as a template.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: exactly-one-pod-hook
labels:
  - pairs:
      app.kubernetes.io/name: exactly-one-pod-hook
      app.kubernetes.io/component: redis
      app.kubernetes.io/part-of: hippocampus
    includeTemplates: true
resources:
  - network_policy.yaml
  - pod_disruption_budget.yaml
  - service.yaml
  - stateful_set.yaml
configMapGenerator:
  - name: exactly-one-pod-hook-redis
    files:
      - redis.conf
