apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    spec:
      containers:
        - name: cortex-api
          env:
            # Without a mesh, any client could forge this header.
            - name: TRUST_USER_HEADER
              $patch: delete
            - name: TEAM_HEADER
              $patch: delete
            - name: API_KEYS_FILE
              value: /var/run/secrets/cortex-api/api-keys.json
