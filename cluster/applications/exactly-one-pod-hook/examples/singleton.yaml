# An ordinary Deployment without a lock. docs/guide.md guards it.
# The application takes ten seconds to shut down.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 1
  selector:
    matchLabels:
      app: worker
  template:
    metadata:
      labels:
        app: worker
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: worker
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - |
              log() { echo "$(date +%T) $HOSTNAME $1"; }
              trap 'sleep 10; log stopped; exit' TERM
              log started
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
