# Stored values are lost with the Pod.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: http-kvs
spec:
  replicas: 1
  template:
    spec:
      containers:
        - name: http-kvs
          env:
            - name: ALLOW_ANONYMOUS
              value: "true"
            - name: STORE
              value: /data
          volumeMounts:
            - name: data
              mountPath: /data
      volumes:
        - name: data
          emptyDir:
            sizeLimit: 1Gi
