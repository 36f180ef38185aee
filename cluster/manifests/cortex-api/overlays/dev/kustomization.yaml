apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cortex-api
resources:
  - ../../base
  - authorization_policy.yaml
  - destination_rule.yaml
  - external_secret.yaml
  - gateway.yaml
  - namespace.yaml
  - network_policy.yaml
  - peer_authentication.yaml
  - redis
  - request_authentication.yaml
  - secret_store.yaml
  - service_entry.yaml
  - sidecar.yaml
  - telemetry.yaml
  - virtual_service.yaml
configMapGenerator:
  - name: cortex-api-mcp-servers
    files:
      - mcp_servers.json
    options:
      labels:
        app.kubernetes.io/name: cortex-api
        app.kubernetes.io/part-of: hippocampus
  # Teams, users and the hashes of API keys. Edit the file with `cortex-api keys`.
  - name: cortex-api-users
    files:
      - keys.json
    options:
      # Running Pods must see a block or a revocation, to end the open streams.
      disableNameSuffixHash: true
      labels:
        app.kubernetes.io/name: cortex-api
        app.kubernetes.io/part-of: hippocampus
patches:
  - path: patches/agent.yaml
  - path: patches/cortex_api.yaml
