apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: http-kvs
resources:
  - ../../base
  - authorization_policy.yaml
  - destination_rule.yaml
  - gateway.yaml
  - job.yaml
  - minio
  - namespace.yaml
  - network_policy.yaml
  - peer_authentication.yaml
  - request_authentication.yaml
  - sidecar.yaml
  - telemetry.yaml
  - virtual_service.yaml
# Development credentials. They are public: replace them in any other environment.
secretGenerator:
  - name: http-kvs-s3
    literals:
      - access-key-id=minio
      - secret-access-key=miniominio
    options:
      disableNameSuffixHash: true
      labels:
        app.kubernetes.io/name: http-kvs
        app.kubernetes.io/part-of: hippocampus
patches:
  - path: patches/deployment.yaml
