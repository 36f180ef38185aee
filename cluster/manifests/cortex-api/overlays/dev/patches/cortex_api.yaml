apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    spec:
      initContainers:
        - name: redis-proxy
          env:
            - name: ADDRESS
              value: 127.0.0.1:6379
            - name: REMOTE_ADDRESS
              value: cortex-api-redis-writer.cortex-api.svc.cluster.local:6379
            - name: READER_ROUTING
              value: "true"
            - name: READER_REMOTE_ADDRESS
              value: cortex-api-redis-reader.cortex-api.svc.cluster.local:6379
            - name: READ_YOUR_WRITES
              value: 1s
      containers:
        - name: cortex-api
          env:
            # The redis-proxy sidecar.
            - name: REDIS_ADDRESS
              value: 127.0.0.1:6379
            # The mesh identifies the user; see request_authentication.yaml.
            - name: TRUST_USER_HEADER
              value: "true"
            - name: TEAM_HEADER
              value: X-Auth-Request-Team
            - name: API_KEYS_FILE
              value: /etc/cortex-api-users/keys.json
          volumeMounts:
            - name: users
              mountPath: /etc/cortex-api-users
              readOnly: true
      volumes:
        - name: users
          configMap:
            name: cortex-api-users
