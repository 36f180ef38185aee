# Three Pods compete for two licences. The third is rejected, and the ReplicaSet retries until a
# permit is free. With the annotation at-least-semaphore-pod-hook.kaidotio.github.io/policy: wait,
# it is admitted, and its application starts when it acquires a permit.
#
# The third replica is never Ready, so `kubectl rollout status` never finishes, and the webhook warns
# about that. hot-standby.yaml avoids it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: renderer
  labels:
    app.kubernetes.io/name: renderer
spec:
  replicas: 3
  # A new Pod gets a permit only after an old one releases its own. Disable surge, and set
  # maxUnavailable to one more than the number of Pods without a permit. With maxUnavailable: 1 the
  # update would never finish.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: renderer
  template:
    metadata:
      labels:
        app.kubernetes.io/name: renderer
      annotations:
        at-least-semaphore-pod-hook.kaidotio.github.io/at-least-semaphore-pod: "true"
        at-least-semaphore-pod-hook.kaidotio.github.io/key: licence
        at-least-semaphore-pod-hook.kaidotio.github.io/length: "2"
        at-least-semaphore-pod-hook.kaidotio.github.io/expiration: "10"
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
        - name: renderer
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - trap 'echo "$HOSTNAME stops"; exit 0' TERM; while true; do echo "$HOSTNAME renders"; sleep 1 & wait $!; done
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
