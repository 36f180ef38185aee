# Two Jobs share one key, so they run sequentially, in either order. The second Pod is rejected
# while the first runs, and its Job retries.
apiVersion: batch/v1
kind: Job
metadata:
  name: import
  labels:
    app.kubernetes.io/name: import
spec:
  # Counts failures only, not rejected Pods.
  backoffLimit: 6
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: import
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: ledger
        exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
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
        - name: import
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
---
apiVersion: batch/v1
kind: Job
metadata:
  name: export
  labels:
    app.kubernetes.io/name: export
spec:
  backoffLimit: 6
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: export
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: ledger
        exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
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
        - name: export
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
