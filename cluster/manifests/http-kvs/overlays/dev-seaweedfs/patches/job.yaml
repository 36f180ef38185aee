apiVersion: batch/v1
kind: Job
metadata:
  name: http-kvs-bucket
spec:
  template:
    spec:
      containers:
        - name: curl
          env:
            - name: S3_ENDPOINT_URL
              value: http://http-kvs-seaweedfs.http-kvs.svc.cluster.local:9000
