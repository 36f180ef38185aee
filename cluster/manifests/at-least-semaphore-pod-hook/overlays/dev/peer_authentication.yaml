# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/peer_authentication.yaml by `make hook-manifests`. Do not edit.
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: at-least-semaphore-pod-hook
      app.kubernetes.io/component: webhook
  mtls:
    mode: STRICT
  portLevelMtls:
    # The API server is outside the mesh and uses its own TLS.
    "9443":
      mode: PERMISSIVE
