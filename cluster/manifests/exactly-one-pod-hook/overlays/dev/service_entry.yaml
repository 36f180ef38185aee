# Redis runs outside the mesh. This lets the webhook's proxy connect to each server by hostname,
# even right after its address changes. It is exported only to this namespace, because elsewhere it
# would open port 6379 to any destination.
apiVersion: networking.istio.io/v1
kind: ServiceEntry
metadata:
  name: exactly-one-pod-hook-redis
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  hosts:
    - exactly-one-pod-hook-redis-0.exactly-one-pod-hook-redis.exactly-one-pod-hook.svc.cluster.local
    - exactly-one-pod-hook-redis-1.exactly-one-pod-hook-redis.exactly-one-pod-hook.svc.cluster.local
    - exactly-one-pod-hook-redis-2.exactly-one-pod-hook-redis.exactly-one-pod-hook.svc.cluster.local
  ports:
    - name: tcp-redis
      number: 6379
      protocol: TCP
  location: MESH_EXTERNAL
  resolution: NONE
  exportTo:
    - .
