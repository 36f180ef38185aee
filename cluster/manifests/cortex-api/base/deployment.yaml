apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: cortex-api
      app.kubernetes.io/component: server
  template:
    metadata:
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8084"
        prometheus.io/path: /metrics
    spec:
      serviceAccountName: cortex-api
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Gives long-running streams a minute to finish.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cortex-api
              app.kubernetes.io/component: server
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cortex-api
              app.kubernetes.io/component: server
      containers:
        - name: cortex-api
          image: localhost/hippocampus/cortex-api:dev
          imagePullPolicy: Always
          env:
            - name: HOST
              value: 0.0.0.0
            # Ports 8081 to 8083 are reserved for sidecars that overlays add.
            - name: MONITOR_ADDRESS
              value: 0.0.0.0:8084
            - name: TERMINATION_GRACE_PERIOD_SECONDS
              value: "60"
            - name: MAX_BODY_BYTES_IN_FLIGHT
              value: "134217728"
          ports:
            - name: http
              containerPort: 8080
              protocol: TCP
            - name: monitor
              containerPort: 8084
              protocol: TCP
          resources:
            # Memory: 16 agents reading 128 large pages use 301 MiB, which should not trigger
            # scaling.
            requests:
              cpu: 250m
              memory: 384Mi
            # Memory: those agents, 132 MiB for 1,000 streams, and twice MAX_BODY_BYTES_IN_FLIGHT.
            limits:
              cpu: "2"
              memory: 768Mi
          livenessProbe:
            httpGet:
              path: /healthz
              port: monitor
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: monitor
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
