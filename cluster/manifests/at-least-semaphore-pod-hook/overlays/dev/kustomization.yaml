# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/kustomization.yaml by `make hook-manifests`. Do not edit.
# Each file sets its own namespace. Kustomize's `namespace` would also apply to the admission policy
# and its binding, which are cluster-scoped.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - namespace.yaml
  - network_policy.yaml
  - peer_authentication.yaml
  - redis.yaml
  - service_entry.yaml
  - sidecar.yaml
  - telemetry.yaml
patches:
  - path: patches/certificate.yaml
  - path: patches/deployment.yaml
  - path: patches/issuer.yaml
  - path: patches/mutating_webhook_configuration.yaml
  - path: patches/pod_disruption_budget.yaml
  - path: patches/service.yaml
