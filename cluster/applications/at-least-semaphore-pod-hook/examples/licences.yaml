# Two replicas that use both licences of a solver. See docs/tutorials/licences.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: solver
spec:
  replicas: 2
  selector:
    matchLabels:
      app: solver
  template:
    metadata:
      labels:
        app: solver
      annotations:
        at-least-semaphore-pod-hook.kaidotio.github.io/at-least-semaphore-pod: "true"
        at-least-semaphore-pod-hook.kaidotio.github.io/key: solver
        at-least-semaphore-pod-hook.kaidotio.github.io/length: "2"
        at-least-semaphore-pod-hook.kaidotio.github.io/policy: wait
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: solver
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - |
              trap exit TERM
              while true; do sleep 1; done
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
