# One replica keeps all logs in one place. The image exists only on the node.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
spec:
  replicas: 1
  template:
    spec:
      containers:
        - name: webhook
          imagePullPolicy: IfNotPresent
