# Six work items share two GPUs. The Job requests four parallel Pods and gets two. The others are
# rejected, and the Job controller retries as Pods finish.
apiVersion: batch/v1
kind: Job
metadata:
  name: training
  labels:
    app.kubernetes.io/name: training
spec:
  completions: 6
  parallelism: 4
  # Counts failures only, not rejected Pods.
  backoffLimit: 6
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: training
      annotations:
        at-least-semaphore-pod-hook.kaidotio.github.io/at-least-semaphore-pod: "true"
        at-least-semaphore-pod-hook.kaidotio.github.io/key: gpu
        at-least-semaphore-pod-hook.kaidotio.github.io/length: "2"
        at-least-semaphore-pod-hook.kaidotio.github.io/expiration: "10"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: training
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - echo "$HOSTNAME begins"; sleep 15 & wait $!; echo "$HOSTNAME is done"
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
