# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# Each file sets its own namespace. Kustomize's `namespace` would also apply to the admission policy
# and its binding, which are cluster-scoped. An overlay must add the store's addresses.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - certificate.yaml
  - cluster_role.yaml
  - cluster_role_binding.yaml
  - custom_resource_definition.yaml
  - deployment.yaml
  - issuer.yaml
  - mutating_webhook_configuration.yaml
  - pod_disruption_budget.yaml
  - role.yaml
  - role_binding.yaml
  - service.yaml
  - service_account.yaml
  - validating_admission_policy.yaml
  - validating_admission_policy_binding.yaml
configurations:
  - kustomizeconfig.yaml
