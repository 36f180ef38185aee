# Lets the reaper of exactly-one-pod-hook delete a running Pod whose lock is held by another Pod.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cluster_role.yaml
  - cluster_role_binding.yaml
patches:
  - path: deployment.yaml
