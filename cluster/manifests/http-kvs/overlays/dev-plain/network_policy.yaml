# Allows Pods in namespaces with this label. Any client that can connect has full read and write
# access.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: http-kvs-clients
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
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              http-kvs.kaidotio.github.io/client: "true"
      ports:
        - port: 8080
          protocol: TCP
