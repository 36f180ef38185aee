# Installed into a local cluster by `make dev`, without a mesh.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../examples/redis
  - ../manifests
  - namespace.yaml
patches:
  - path: deployment.yaml
