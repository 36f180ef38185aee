apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  host: cortex-api.cortex-api.svc.cluster.local
  trafficPolicy:
    # Without this, Istio would send plain text to a Pod that has none.
    tls:
      mode: ISTIO_MUTUAL
    # Streams are long-lived, so round robin would distribute them unevenly.
    loadBalancer:
      simple: LEAST_REQUEST
    # A 5xx usually comes from the provider and affects every Pod, so count only connection
    # failures.
    outlierDetection:
      splitExternalLocalOriginErrors: true
      consecutiveLocalOriginFailures: 5
      consecutive5xxErrors: 0
      consecutiveGatewayErrors: 0
