# Each file sets its own namespace. Kustomize's `namespace` would also apply to the admission policy
# and its binding, which are cluster-scoped.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - ../../../../applications/exactly-one-pod-hook/examples/redis
  - namespace.yaml
  - network_policy.yaml
  - peer_authentication.yaml
  - service_entry.yaml
  - sidecar.yaml
  - telemetry.yaml
