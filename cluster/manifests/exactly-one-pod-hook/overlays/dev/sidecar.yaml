apiVersion: networking.istio.io/v1
kind: Sidecar
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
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
