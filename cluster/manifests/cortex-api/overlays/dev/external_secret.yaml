apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  refreshInterval: 1h
  secretStoreRef:
    kind: SecretStore
    name: vault
  target:
    name: cortex-api
  data:
    - secretKey: openai-api-key
      remoteRef:
        key: cortex-api
        property: openai-api-key
---
# The agents' credentials for GitHub, Slack, Google and MCP servers. All fields are optional. A
# field that is removed from Vault is also removed here.
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: cortex-api-agent
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  refreshInterval: 1h
  secretStoreRef:
    kind: SecretStore
    name: vault
  target:
    name: cortex-api-agent
    deletionPolicy: Delete
  dataFrom:
    - extract:
        key: cortex-api-agent
