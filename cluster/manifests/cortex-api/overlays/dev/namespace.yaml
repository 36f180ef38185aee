apiVersion: v1
kind: Namespace
metadata:
  name: cortex-api
  labels:
    app.kubernetes.io/name: cortex-api
    app.kubernetes.io/part-of: hippocampus
    istio-injection: enabled
    # The container istio-init needs NET_ADMIN. With Istio's CNI plugin, enforce `restricted`.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
