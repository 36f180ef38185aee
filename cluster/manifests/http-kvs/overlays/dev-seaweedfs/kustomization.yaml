# Like dev, with SeaweedFS instead of the unmaintained MinIO. Existing values are not migrated.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: http-kvs
resources:
  - ../dev
  - seaweedfs
patches:
  - path: patches/deployment.yaml
  - path: patches/job.yaml
  - path: patches/minio.yaml
    target:
      labelSelector: app.kubernetes.io/name=http-kvs-minio
