# Installed into a local cluster by `make dev`: one Pod, without mesh, Redis or browser.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cortex-api
resources:
  - ../../../manifests/cortex-api/base
  - namespace.yaml
patches:
  - path: deployment.yaml
  - path: horizontal_pod_autoscaler.yaml
