apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  podSelector: {}
  policyTypes:
    - Ingress
    - Egress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: http-kvs
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: http-kvs
      app.kubernetes.io/component: server
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 8081
          protocol: TCP
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/component: object-store
      ports:
        - port: 9000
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
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: http-kvs-bucket
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: http-kvs
      app.kubernetes.io/component: bucket
  policyTypes:
    - Ingress
    - Egress
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/component: object-store
      ports:
        - port: 9000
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
---
# Mesh traffic: the gateway, the control plane and proxy metrics.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: http-kvs-mesh
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: http-kvs
      app.kubernetes.io/component: server
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: istio-system
          podSelector:
            matchLabels:
              istio: ingressgateway
      ports:
        - port: 8080
          protocol: TCP
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 15020
          protocol: TCP
  egress:
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: istio-system
      ports:
        - port: 15012
          protocol: TCP
