apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    metadata:
      annotations:
        # The Pod's grace period. A proxy that is no native sidecar would otherwise exit after 5 seconds.
        proxy.istio.io/config: "terminationDrainDuration: 90s"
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
            # Set your token issuer. With this placeholder, only API keys work.
            - name: JWT_ISSUER
              value: https://issuer.example.com
            - name: JWT_AUDIENCE
              value: cortex-api
            # The claim with the name that keys and front ends use.
            - name: JWT_USER_CLAIM
              value: email
            # A token is admitted if this names a team in keys.json, or if its user has a record there.
            - name: JWT_TEAM_CLAIM
              value: team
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
