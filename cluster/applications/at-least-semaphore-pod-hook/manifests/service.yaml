# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: v1
kind: Service
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
  ports:
    - name: https-webhook
      port: 443
      targetPort: webhook
      protocol: TCP
    - name: http-metrics
      port: 8080
      targetPort: metrics
      protocol: TCP
