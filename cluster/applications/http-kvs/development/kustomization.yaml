# Installed into a local cluster by `make dev`: one Pod that stores values in a directory, no mesh.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: http-kvs
resources:
  - ../../../manifests/http-kvs/base
  - namespace.yaml
patches:
  - path: deployment.yaml
  - path: horizontal_pod_autoscaler.yaml
