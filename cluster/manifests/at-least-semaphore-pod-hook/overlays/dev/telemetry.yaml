# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/telemetry.yaml by `make hook-manifests`. Do not edit.
apiVersion: telemetry.istio.io/v1
kind: Telemetry
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  accessLogging:
    - providers:
        - name: envoy
      # Logs failed connections only. Admission decisions are in the webhook's log.
      filter:
        expression: response.flags != 0
