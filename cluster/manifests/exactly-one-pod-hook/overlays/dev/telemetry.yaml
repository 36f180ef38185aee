apiVersion: telemetry.istio.io/v1
kind: Telemetry
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook
    app.kubernetes.io/part-of: hippocampus
spec:
  accessLogging:
    - providers:
        - name: envoy
      # Logs failed connections only. Admission decisions are in the webhook's log.
      filter:
        expression: response.flags != 0
