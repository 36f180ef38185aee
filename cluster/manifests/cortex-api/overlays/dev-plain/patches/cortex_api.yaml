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
            - name: JWT_ISSUER
              $patch: delete
            - name: JWT_AUDIENCE
              $patch: delete
            - name: JWT_USER_CLAIM
              $patch: delete
            - name: JWT_TEAM_CLAIM
              $patch: delete
            - name: API_KEYS_FILE
              value: /var/run/secrets/cortex-api/api-keys.json
