# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev-plain/kustomization.yaml by `make hook-manifests`. Do not edit.
# The dev overlay for a cluster without Istio.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../dev
components:
  - ../../../utilities/without-istio
