# Generated from cluster/manifests/exactly-one-pod-hook/components/read-pull-secrets/kustomization.yaml by `make hook-manifests`. Do not edit.
# Lets the webhook log in to registries with a Pod's imagePullSecrets.
# It can then read every Secret whose name it knows. To limit that, add resourceNames to the role,
# or replace the binding with a RoleBinding in each namespace that has guarded Pods.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cluster_role.yaml
  - cluster_role_binding.yaml
patches:
  - path: deployment.yaml
