apiVersion: networking.istio.io/v1
kind: VirtualService
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  hosts:
    - cortex-api.localhost
    - cortex-api.cortex-api.svc.cluster.local
  gateways:
    - cortex-api
    - mesh
  http:
    - route:
        - destination:
            host: cortex-api.cortex-api.svc.cluster.local
            port:
              number: 80
      # cortex-api already retries, and each attempt may cost tokens.
      retries:
        attempts: 0
