# Headless: the server is reachable as
# at-least-semaphore-pod-hook-redis-0.at-least-semaphore-pod-hook-redis.
apiVersion: v1
kind: Service
metadata:
  name: at-least-semaphore-pod-hook-redis
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: redis
  ports:
    - name: tcp-redis
      port: 6379
      targetPort: redis
      protocol: TCP
