apiVersion: apps/v1
kind: Deployment
metadata:
  name: http-kvs
spec:
  template:
    metadata:
      annotations:
        # The Pod's grace period. A proxy that is no native sidecar would otherwise exit after 5 seconds.
        proxy.istio.io/config: "terminationDrainDuration: 30s"
    spec:
      containers:
        - name: http-kvs
          env:
            # The mesh authorizes clients; see authorization_policy.yaml.
            - name: ALLOW_ANONYMOUS
              value: "true"
            - name: BUILD_CACHE_PREFIX
              value: bazel/,ccache/,gradle/,sccache/
            - name: S3_BUCKET
              value: http-kvs
            - name: S3_ENDPOINT_URL
              value: http://http-kvs-minio.http-kvs.svc.cluster.local:9000
            - name: AWS_ACCESS_KEY_ID
              valueFrom:
                secretKeyRef:
                  name: http-kvs-s3
                  key: access-key-id
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  name: http-kvs-s3
                  key: secret-access-key
