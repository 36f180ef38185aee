# Ingress: 6379 from every namespace, because sidecars run in the guarded Pods. Egress: none.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: at-least-semaphore-pod-hook-redis
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: at-least-semaphore-pod-hook
      app.kubernetes.io/component: redis
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - from:
        - namespaceSelector: {}
      ports:
        - port: 6379
          protocol: TCP
