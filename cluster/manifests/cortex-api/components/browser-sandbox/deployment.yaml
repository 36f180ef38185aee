apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    spec:
      initContainers:
        - name: chrome-devtools-protocol-server
          securityContext:
            seccompProfile:
              type: Localhost
              localhostProfile: hippocampus/chromium.json
