# Creates the bucket if it does not exist.
apiVersion: batch/v1
kind: Job
metadata:
  name: http-kvs-bucket
  labels:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/component: bucket
    app.kubernetes.io/part-of: hippocampus
spec:
  backoffLimit: 10
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: http-kvs
        app.kubernetes.io/component: bucket
        app.kubernetes.io/part-of: hippocampus
        # The mesh proxy could keep running after the Job finishes.
        sidecar.istio.io/inject: "false"
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: curl
          # The MinIO image includes curl.
          image: localhost/hippocampus/minio:dev
          command:
            - curl
          args:
            - --no-progress-meter
            # Waits for the server and creates the bucket. The status is 409 if it already exists.
            - --request
            - PUT
            - --retry
            - "60"
            - --retry-delay
            - "2"
            - --retry-all-errors
            - --max-time
            - "10"
            - --aws-sigv4
            - aws:amz:us-east-1:s3
            - --user
            - $(AWS_ACCESS_KEY_ID):$(AWS_SECRET_ACCESS_KEY)
            - --header
            - "x-amz-content-sha256: UNSIGNED-PAYLOAD"
            - $(S3_ENDPOINT_URL)/$(S3_BUCKET)
            # Determines the exit code: fails unless the bucket exists.
            - --next
            - --head
            - --fail
            - --max-time
            - "10"
            - --aws-sigv4
            - aws:amz:us-east-1:s3
            - --user
            - $(AWS_ACCESS_KEY_ID):$(AWS_SECRET_ACCESS_KEY)
            - --header
            - "x-amz-content-sha256: UNSIGNED-PAYLOAD"
            - $(S3_ENDPOINT_URL)/$(S3_BUCKET)
          env:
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
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              cpu: "1"
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
