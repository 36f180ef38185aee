apiVersion: apps/v1
kind: Deployment
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
spec:
  template:
    spec:
      containers:
        - name: webhook
          env:
            - name: READ_PULL_SECRETS
              value: "true"
