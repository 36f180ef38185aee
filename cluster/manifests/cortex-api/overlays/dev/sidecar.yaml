apiVersion: networking.istio.io/v1
kind: Sidecar
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
spec:
  # Agents and browsers open hosts outside the service registry. network_policy.yaml blocks private
  # addresses.
  outboundTrafficPolicy:
    mode: ALLOW_ANY
  egress:
    - hosts:
        - ./*
        - istio-system/*
