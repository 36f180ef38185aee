apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namePrefix: http-kvs-
labels:
  - pairs:
      app.kubernetes.io/name: http-kvs-minio
    includeSelectors: true
resources:
  - ../../../../utilities/minio
  - network_policy.yaml
patches:
  - path: patches/stateful_set.yaml
