apiVersion: v1
kind: Namespace
metadata:
  name: http-kvs
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/part-of: hippocampus
    istio-injection: enabled
    # The container istio-init needs NET_ADMIN. With Istio's CNI plugin, enforce `restricted`.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
