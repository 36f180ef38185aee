# One SeaweedFS server with its S3 gateway. Overlays add a NetworkPolicy and the administrator's
# credentials, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: seaweedfs
      app.kubernetes.io/component: object-store
      app.kubernetes.io/part-of: hippocampus
    includeSelectors: true
resources:
  - pod_disruption_budget.yaml
  - service.yaml
  - stateful_set.yaml
