# The dev overlay for a cluster without Istio.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../dev
components:
  - ../../../utilities/without-istio
