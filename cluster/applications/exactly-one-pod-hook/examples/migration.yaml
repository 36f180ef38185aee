# Three replicas that migrate one at a time, and then run side by side. See docs/tutorials/migration.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: shop
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shop
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: shop-schema
        exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
        exactly-one-pod-hook.kaidotio.github.io/unguarded-containers: web
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: migrate
          image: docker.io/library/busybox:1.37
          # In your image, this is `alembic upgrade head` or `python manage.py migrate`.
          command:
            - sh
            - -c
            - |
              log() { echo "$(date +%T) $HOSTNAME $1"; }
              log started
              sleep 5
              log finished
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
      containers:
        - name: web
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - trap 'exit 0' TERM; while true; do sleep 1 & wait $!; done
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
