# Each file sets its own namespace. Kustomize's `namespace` would also apply to the admission policy
# and its binding, which are cluster-scoped.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: exactly-one-pod-hook
      app.kubernetes.io/component: webhook
      app.kubernetes.io/part-of: hippocampus
    includeTemplates: true
resources:
  - certificate.yaml
  - cluster_role.yaml
  - cluster_role_binding.yaml
  - deployment.yaml
  - issuer.yaml
  - mutating_webhook_configuration.yaml
  - pod_disruption_budget.yaml
  - service.yaml
  - service_account.yaml
  - validating_admission_policy.yaml
  - validating_admission_policy_binding.yaml
configurations:
  - kustomizeconfig.yaml
