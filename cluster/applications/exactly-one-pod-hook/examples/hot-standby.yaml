# Two Pods share a lock. One runs the server, and the other waits as a hot standby. Both are Ready,
# so rollouts, the PodDisruptionBudget and `kubectl drain` work as for any Deployment. The Service
# selects the label that only the holder has.
#
# The webhook adds an emptyDir volume, so drain a node with `kubectl drain --delete-emptydir-data`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ledger
  labels:
    app.kubernetes.io/name: ledger
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: ledger
  template:
    metadata:
      labels:
        app.kubernetes.io/name: ledger
      annotations:
        exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
        exactly-one-pod-hook.kaidotio.github.io/key: ledger
        exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
        exactly-one-pod-hook.kaidotio.github.io/standby: ready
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
  name: ledger
  labels:
    app.kubernetes.io/name: ledger
spec:
  selector:
    app.kubernetes.io/name: ledger
    exactly-one-pod-hook.kaidotio.github.io/holder: "true"
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ledger
  labels:
    app.kubernetes.io/name: ledger
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: ledger
