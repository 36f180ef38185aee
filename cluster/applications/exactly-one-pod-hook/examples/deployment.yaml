# Two Deployments share one key, so at most one blue or green Pod runs. The other Pod is rejected,
# and its ReplicaSet retries until the lock is free. With the annotation
# exactly-one-pod-hook.kaidotio.github.io/policy: wait, it is admitted, and its application starts
# when it acquires the lock.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: blue
  labels:
    app.kubernetes.io/name: blue
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: blue
  template:
    metadata:
      labels:
        app.kubernetes.io/name: blue
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: writer
        exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: writer
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - trap 'echo "$HOSTNAME stops"; exit 0' TERM; while true; do echo "$HOSTNAME writes"; sleep 1 & wait $!; done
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
apiVersion: apps/v1
kind: Deployment
metadata:
  name: green
  labels:
    app.kubernetes.io/name: green
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: green
  template:
    metadata:
      labels:
        app.kubernetes.io/name: green
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: writer
        exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: writer
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - trap 'echo "$HOSTNAME stops"; exit 0' TERM; while true; do echo "$HOSTNAME writes"; sleep 1 & wait $!; done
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
