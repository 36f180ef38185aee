# A Redis primary with two replicas, and three sentinels for failover. Overlays add a NetworkPolicy:
# 6379 for clients, 6379 and 26379 between the Pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: redis
      app.kubernetes.io/component: redis
      app.kubernetes.io/part-of: hippocampus
    includeSelectors: true
resources:
  - pod_disruption_budget.yaml
  - service.yaml
  - stateful_set.yaml
configMapGenerator:
  - name: redis
    files:
      - redis.conf
      - sentinel.conf
      - start.sh
