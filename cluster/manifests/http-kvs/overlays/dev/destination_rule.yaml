apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  name: http-kvs
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
spec:
  host: http-kvs.http-kvs.svc.cluster.local
  trafficPolicy:
    # Only the proxy checks tokens. Without this, Istio would send plain text to a Pod that has none.
    tls:
      mode: ISTIO_MUTUAL
