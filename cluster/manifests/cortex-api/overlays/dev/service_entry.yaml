# The provider. Registering its hostname gives it separate mesh metrics.
apiVersion: networking.istio.io/v1
kind: ServiceEntry
metadata:
  name: openai
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  hosts:
    - api.openai.com
  ports:
    - name: tls
      number: 443
      protocol: TLS
  location: MESH_EXTERNAL
  resolution: DNS
  exportTo:
    - .
---
# The services that agents have accounts for. Connections use the address that cortex-api resolved
# and verified as public; the mesh does not resolve it again.
apiVersion: networking.istio.io/v1
kind: ServiceEntry
metadata:
  name: agent-accounts
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  hosts:
    - api.github.com
    - files.slack.com
    - oauth2.googleapis.com
    - sheets.googleapis.com
    - slack.com
    - www.googleapis.com
  ports:
    - name: tls
      number: 443
      protocol: TLS
  location: MESH_EXTERNAL
  resolution: NONE
  exportTo:
    - .
