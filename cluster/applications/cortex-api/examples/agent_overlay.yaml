# Save this as cluster/manifests/cortex-api/overlays/NAME/kustomization.yaml, beside your mcp_servers.json.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cortex-api
resources:
  - ../dev
components:
  # For a browser, add ../../components/browser-sandbox, once its seccomp profile is on every node.
  # Mounts the field google-service-account-key of the Secret cortex-api-agent.
  - ../../components/google-service-account
  # Expects SearXNG as the Service searxng, on port 8080 in the namespace searxng.
  - ../../components/search
# An MCP server inside the cluster needs a network policy like that of the search component.
# Set the variables for ${NAME} with a patch, and grant mcp:SERVER to a team in keys.json.
configMapGenerator:
  - name: cortex-api-mcp-servers
    behavior: replace
    files:
      - mcp_servers.json
