# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# Each file sets its own namespace. Kustomize's `namespace` would also apply to the admission policy
# and its binding, which are cluster-scoped. Set the image in your own overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cluster_role.yaml
  - cluster_role_binding.yaml
  - custom_resource_definition.yaml
  - deployment.yaml
  - flow_schema.yaml
  - mutating_webhook_configuration.yaml
  - namespace.yaml
  - network_policy.yaml
  - pod_disruption_budget.yaml
  - priority_class.yaml
  - priority_level_configuration.yaml
  - role.yaml
  - role_binding.yaml
  - service.yaml
  - service_account.yaml
  - validating_admission_policy.yaml
  - validating_admission_policy_binding.yaml
configurations:
  - kustomizeconfig.yaml
