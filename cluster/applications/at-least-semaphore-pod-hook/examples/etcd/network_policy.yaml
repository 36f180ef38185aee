# Ingress: 2379 from every namespace, because sidecars run in the guarded Pods; 2381 (metrics) from
# wherever Prometheus runs; 2380 between members. Egress: other members and DNS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: hippocampus-etcd
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: hippocampus-etcd
      app.kubernetes.io/component: etcd
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - from:
        - namespaceSelector: {}
      ports:
        - port: 2379
          protocol: TCP
        - port: 2381
          protocol: TCP
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: hippocampus-etcd
              app.kubernetes.io/component: etcd
      ports:
        - port: 2380
          protocol: TCP
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: hippocampus-etcd
              app.kubernetes.io/component: etcd
      ports:
        - port: 2380
          protocol: TCP
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
      ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
