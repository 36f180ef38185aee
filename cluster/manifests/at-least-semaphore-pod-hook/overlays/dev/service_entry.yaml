# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/service_entry.yaml by `make hook-manifests`. Do not edit.
# Redis runs outside the mesh. This lets the webhook's proxy connect to each server by hostname,
# even right after its address changes. It is exported only to this namespace, because elsewhere it
# would open port 6379 to any destination.
apiVersion: networking.istio.io/v1
kind: ServiceEntry
metadata:
  name: at-least-semaphore-pod-hook-redis
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  hosts:
    - at-least-semaphore-pod-hook-redis-0.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local
    - at-least-semaphore-pod-hook-redis-1.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local
    - at-least-semaphore-pod-hook-redis-2.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local
  ports:
    - name: tcp-redis
      number: 6379
      protocol: TCP
  location: MESH_EXTERNAL
  resolution: NONE
  exportTo:
    - .
