# An application with a redis-proxy sidecar. It uses 127.0.0.1:16379 like a single Redis server.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels:
      app: shop
  template:
    metadata:
      labels:
        app: shop
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # A native sidecar (Kubernetes 1.29 or later): it starts before the application and stops
        # after it.
        - name: redis-proxy
          image: localhost/hippocampus/redis-proxy:dev
          restartPolicy: Always
          args:
            - --remote-address=redis-primary.redis.svc:6379
            - --reader-routing
            # A headless Service: one address for each replica.
            - --reader-remote-address=redis-replicas.redis.svc:6379
            - --read-your-writes=1s
            - --remote-password-file=/var/run/redis/password
            # Half of the memory limit.
            - --max-reply-buffer-bytes=67108864
            - --monitor-address=:8080
          ports:
            - name: monitor
              containerPort: 8080
          resources:
            requests:
              cpu: 100m
              memory: 32Mi
            limits:
              memory: 128Mi
          startupProbe:
            httpGet:
              path: /readyz
              port: 8080
            periodSeconds: 1
            failureThreshold: 60
          readinessProbe:
            httpGet:
              path: /readyz
              port: 8080
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: redis-password
              mountPath: /var/run/redis
              readOnly: true
      containers:
        - name: shop
          image: docker.io/library/redis:8.8
          command: [sh, -c, "while true; do redis-cli -p 16379 INCR visits; sleep 1; done"]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      volumes:
        - name: redis-password
          secret:
            secretName: redis
            items:
              - key: password
                path: password
