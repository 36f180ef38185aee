apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: cortex-api
      app.kubernetes.io/component: server
  action: ALLOW
  rules:
    # cortex-api checks keys and tokens itself, and answers CORS preflights, which have neither.
    - to:
        - operation:
            ports:
              - "8080"
            paths:
              - /v1/*
    - from:
        - source:
            namespaces:
              - monitoring
      to:
        - operation:
            ports:
              - "8083"
            paths:
              - /metrics
