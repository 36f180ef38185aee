apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: exactly-one-pod-hook
      app.kubernetes.io/component: webhook
  mtls:
    mode: STRICT
  portLevelMtls:
    # The API server is outside the mesh and uses its own TLS.
    "9443":
      mode: PERMISSIVE
