# Installed into a local cluster by `make dev`: no mesh, and a fence that every node version
# supports.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../examples/redis
  - ../manifests
  - namespace.yaml
components:
  - ../../../manifests/utilities/fence-liveness
patches:
  - path: deployment.yaml
