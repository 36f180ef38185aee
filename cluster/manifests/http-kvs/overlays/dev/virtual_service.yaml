apiVersion: networking.istio.io/v1
kind: VirtualService
metadata:
  name: http-kvs
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  hosts:
    - http-kvs.localhost
    - http-kvs.http-kvs.svc.cluster.local
  gateways:
    - http-kvs
    - mesh
  http:
    - route:
        - destination:
            host: http-kvs.http-kvs.svc.cluster.local
            port:
              number: 8080
      # A write may have succeeded despite a 503, so only the client can decide whether to retry.
      retries:
        attempts: 0
