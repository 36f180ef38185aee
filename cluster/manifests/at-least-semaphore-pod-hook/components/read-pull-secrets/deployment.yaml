# Generated from cluster/manifests/exactly-one-pod-hook/components/read-pull-secrets/deployment.yaml by `make hook-manifests`. Do not edit.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  template:
    spec:
      containers:
        - name: webhook
          env:
            - name: READ_PULL_SECRETS
              value: "true"
