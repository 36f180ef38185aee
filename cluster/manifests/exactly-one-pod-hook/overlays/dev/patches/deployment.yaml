# The addresses are fully qualified, because sidecars in other namespaces also use them.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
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
            - name: REDIS_ADDRESSES
              value: >-
                exactly-one-pod-hook-redis-0.exactly-one-pod-hook-redis.exactly-one-pod-hook.svc.cluster.local:6379,exactly-one-pod-hook-redis-1.exactly-one-pod-hook-redis.exactly-one-pod-hook.svc.cluster.local:6379,exactly-one-pod-hook-redis-2.exactly-one-pod-hook-redis.exactly-one-pod-hook.svc.cluster.local:6379
