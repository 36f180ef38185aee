# Like dev, for a cluster without Istio.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: http-kvs
resources:
  - ../dev
  - network_policy.yaml
components:
  - ../../../utilities/without-istio
