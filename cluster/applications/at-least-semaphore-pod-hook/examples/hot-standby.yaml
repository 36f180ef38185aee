# Three Pods share two permits. Two run the server, and the third waits as a hot standby. All are
# Ready, so rollouts, the PodDisruptionBudget and `kubectl drain` work as for any Deployment. The
# Service selects the label that only the holders have.
#
# The webhook adds an emptyDir volume, so drain a node with `kubectl drain --delete-emptydir-data`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: converter
  labels:
    app.kubernetes.io/name: converter
spec:
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: converter
  template:
    metadata:
      labels:
        app.kubernetes.io/name: converter
      annotations:
        at-least-semaphore-pod-hook.kaidotio.github.io/at-least-semaphore-pod: "true"
        at-least-semaphore-pod-hook.kaidotio.github.io/key: converter
        at-least-semaphore-pod-hook.kaidotio.github.io/length: "2"
        at-least-semaphore-pod-hook.kaidotio.github.io/expiration: "10"
        at-least-semaphore-pod-hook.kaidotio.github.io/standby: ready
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
        - name: server
          image: docker.io/library/busybox:1.37
          # GET /hostname returns the name of the Pod.
          command:
            - httpd
            - -f
            - -p
            - "8080"
            - -h
            - /etc
          ports:
            - name: http
              containerPort: 8080
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 16Mi
          # While the Pod waits, the supervisor responds to this probe.
          readinessProbe:
            httpGet:
              path: /hostname
              port: http
            periodSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
---
apiVersion: v1
kind: Service
metadata:
  name: converter
  labels:
    app.kubernetes.io/name: converter
spec:
  selector:
    app.kubernetes.io/name: converter
    at-least-semaphore-pod-hook.kaidotio.github.io/holder: "true"
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: converter
  labels:
    app.kubernetes.io/name: converter
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: converter
