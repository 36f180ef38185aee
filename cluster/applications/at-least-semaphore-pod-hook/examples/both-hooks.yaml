# Uses both hooks on one Pod: at most one ledger exporter runs, and it takes one of the two licences
# that it shares with the Pods in deployment.yaml. Each sidecar has its own port.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: exporter
  labels:
    app.kubernetes.io/name: exporter
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: exporter
  template:
    metadata:
      labels:
        app.kubernetes.io/name: exporter
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: ledger-exporter
        exactly-one-pod-hook.kaidotio.github.io/expiration: "30"
        # Use `wait` for both, so that neither webhook refuses a Pod that the other has admitted.
        exactly-one-pod-hook.kaidotio.github.io/policy: wait
        at-least-semaphore-pod-hook.kaidotio.github.io/at-least-semaphore-pod: "true"
        at-least-semaphore-pod-hook.kaidotio.github.io/key: licence
        at-least-semaphore-pod-hook.kaidotio.github.io/length: "2"
        at-least-semaphore-pod-hook.kaidotio.github.io/expiration: "10"
        at-least-semaphore-pod-hook.kaidotio.github.io/policy: wait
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
        - name: exporter
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - trap 'echo "$HOSTNAME stops"; exit 0' TERM; while true; do echo "$HOSTNAME exports"; sleep 1 & wait $!; done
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
