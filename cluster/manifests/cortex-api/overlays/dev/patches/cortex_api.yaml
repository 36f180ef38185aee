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
            - name: OPENAI_API_KEY_FILE
              value: /var/run/secrets/cortex-api/openai-api-key
            # The redis-proxy sidecar.
            - name: REDIS_HOST
              value: 127.0.0.1
            # The mesh identifies the user; see request_authentication.yaml.
            - name: TRUST_USER_HEADER
              value: "true"
          volumeMounts:
            - name: secrets
              mountPath: /var/run/secrets/cortex-api
              readOnly: true
      volumes:
        - name: secrets
          secret:
            secretName: cortex-api
            defaultMode: 0440
