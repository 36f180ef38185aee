# The addresses are fully qualified, because sidecars in other namespaces also use them.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  template:
    metadata:
      annotations:
        # The Pod's grace period. A proxy that is no native sidecar would otherwise exit after 5 seconds.
        proxy.istio.io/config: "terminationDrainDuration: 30s"
    spec:
      containers:
        - name: webhook
          env:
            # Permits need a single server: a second one would issue its own.
            - name: QUEUE_REDIS_ADDRESS
              value: at-least-semaphore-pod-hook-redis-0.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local:6379
            # The locks use database 1, so that their keys cannot collide with those of the permits.
            - name: REDIS_ADDRESSES
              value: >-
                redis://at-least-semaphore-pod-hook-redis-0.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local:6379/1,redis://at-least-semaphore-pod-hook-redis-1.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local:6379/1,redis://at-least-semaphore-pod-hook-redis-2.at-least-semaphore-pod-hook-redis.at-least-semaphore-pod-hook.svc.cluster.local:6379/1
