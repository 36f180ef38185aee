# The image exists only on the node. Without the Secret the server starts, but the provider rejects
# its requests.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  replicas: 1
  template:
    spec:
      containers:
        - name: cortex-api
          imagePullPolicy: IfNotPresent
          env:
            - name: ALLOW_ANONYMOUS
              value: "true"
            - name: OPENAI_API_KEY
              valueFrom:
                secretKeyRef:
                  name: cortex-api
                  key: openai-api-key
                  optional: true
