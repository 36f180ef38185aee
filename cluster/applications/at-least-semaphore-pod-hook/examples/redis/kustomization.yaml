# A single Redis server that stores all permits, for trying the hook or as a template.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: at-least-semaphore-pod-hook
labels:
  - pairs:
      app.kubernetes.io/name: at-least-semaphore-pod-hook
      app.kubernetes.io/component: redis
      app.kubernetes.io/part-of: hippocampus
    includeTemplates: true
resources:
  - network_policy.yaml
  - pod_disruption_budget.yaml
  - service.yaml
  - stateful_set.yaml
configMapGenerator:
  - name: at-least-semaphore-pod-hook-redis
    files:
      - redis.conf
