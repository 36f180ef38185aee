# One MinIO server, for development only: its project is archived and gets no fixes. `make images`
# builds the image. Overlays add MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, and a NetworkPolicy.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: minio
      app.kubernetes.io/component: object-store
      app.kubernetes.io/part-of: hippocampus
    includeSelectors: true
resources:
  - pod_disruption_budget.yaml
  - service.yaml
  - stateful_set.yaml
