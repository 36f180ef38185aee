# Creates the bucket if it is not there.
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
        - name: aws
          image: docker.io/amazon/aws-cli:2.27.0
          command:
            - sh
            - -c
            - aws s3api head-bucket --bucket "$S3_BUCKET" || aws s3api create-bucket --bucket "$S3_BUCKET"
          env:
            - name: HOME
              value: /tmp
            - name: S3_BUCKET
              value: http-kvs
            - name: AWS_ENDPOINT_URL
              value: http://http-kvs-minio.http-kvs.svc.cluster.local:9000
            - name: AWS_REGION
              value: us-east-1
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
              cpu: 100m
              memory: 128Mi
            limits:
              cpu: "1"
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: temporary
              mountPath: /tmp
      volumes:
        - name: temporary
          emptyDir:
            sizeLimit: 64Mi
