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
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
    hippocampus.kaidotio.github.io/uses-leases: "true"
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
    # It has endpoints only with Leases.
    - name: https-store
      port: 9444
      targetPort: store
      protocol: TCP
