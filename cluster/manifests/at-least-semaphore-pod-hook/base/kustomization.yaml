# Generated from cluster/manifests/exactly-one-pod-hook/base/kustomization.yaml by `make hook-manifests`. Do not edit.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../applications/at-least-semaphore-pod-hook/manifests
