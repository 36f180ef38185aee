# Allows Pods in namespaces with this label. Clients still need an API key.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cortex-api-clients
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: cortex-api
      app.kubernetes.io/component: server
  policyTypes:
    - Ingress
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              cortex-api.kaidotio.github.io/client: "true"
      ports:
        - port: 8080
          protocol: TCP
