# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/sidecar.yaml by `make hook-manifests`. Do not edit.
apiVersion: networking.istio.io/v1
kind: Sidecar
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  # The webhook reads images from any registry, and from the CDN that it redirects to.
  # network_policy.yaml limits the ports.
  outboundTrafficPolicy:
    mode: ALLOW_ANY
  egress:
    - hosts:
        - ./*
        - default/kubernetes.default.svc.cluster.local
        - istio-system/*
