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
        prometheus.io/port: "8083"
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
      # Native sidecars: they start before cortex-api and stop after its last stream has ended. Their
      # readiness probes use /healthz, because cortex-api can serve without Redis or a browser.
      initContainers:
        # Unused until an overlay sets its addresses, and REDIS_ADDRESS for cortex-api.
        - name: redis-proxy
          image: localhost/hippocampus/redis-proxy:dev
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          env:
            - name: MONITOR_ADDRESS
              value: 0.0.0.0:8081
            # Half of the memory limit.
            - name: MAX_REPLY_BUFFER_BYTES
              value: "67108864"
          ports:
            - name: redis-proxy
              containerPort: 8081
              protocol: TCP
          resources:
            requests:
              cpu: 100m
              memory: 32Mi
            limits:
              cpu: "1"
              memory: 128Mi
          livenessProbe:
            httpGet:
              path: /healthz
              port: redis-proxy
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /healthz
              port: redis-proxy
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
        # Chromium's sandbox needs the component browser-sandbox. Without it, no browser starts, and
        # agents read the HTML of pages.
        - name: chrome-devtools-protocol-server
          image: localhost/hippocampus/chrome-devtools-protocol-server:dev
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          env:
            # The default port, 59222, is an ephemeral port. While this container restarts, a
            # connection between two other containers could take it.
            - name: ADDRESS
              value: 127.0.0.1:9222
            - name: MONITOR_ADDRESS
              value: 0.0.0.0:8082
            - name: DATA_DIR
              value: /data
            # 512 MiB per browser, plus one pre-started browser. An agent that gets no browser
            # fetches pages without one, so the wait can be short.
            - name: CONCURRENCY
              value: "3"
            - name: QUEUE_TIMEOUT
              value: 3s
            - name: TERMINATION_GRACE_PERIOD
              value: 5s
          ports:
            - name: browsers
              containerPort: 8082
              protocol: TCP
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
            limits:
              cpu: "2"
              memory: 2Gi
          livenessProbe:
            httpGet:
              path: /healthz
              port: browsers
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /healthz
              port: browsers
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: browser-data
              mountPath: /data
            - name: browser-memory
              mountPath: /dev/shm
        - name: exporter-merger
          image: localhost/hippocampus/exporter-merger:dev
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          env:
            - name: ADDRESS
              value: ":8083"
            # redis-proxy, chrome-devtools-protocol-server, cortex-api.
            - name: MERGER_URLS
              value: http://127.0.0.1:8081/metrics http://127.0.0.1:8082/metrics http://127.0.0.1:8084/metrics
            - name: MAX_TOTAL_BYTES
              value: "33554432"
          ports:
            - name: metrics
              containerPort: 8083
              protocol: TCP
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              cpu: 500m
              memory: 128Mi
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
      containers:
        - name: cortex-api
          image: localhost/hippocampus/cortex-api:dev
          imagePullPolicy: IfNotPresent
          env:
            - name: ADDRESS
              value: 0.0.0.0:8080
            - name: MONITOR_ADDRESS
              value: 0.0.0.0:8084
            - name: TERMINATION_GRACE_PERIOD
              value: 60s
            - name: MAX_BODY_BYTES_IN_FLIGHT
              value: "134217728"
            - name: OPENAI_API_KEY_FILE
              value: /var/run/secrets/cortex-api/openai-api-key
            - name: API_KEYS_FILE
              value: /var/run/secrets/cortex-api/api-keys.json
            # The sidecar requires no token on a loopback address.
            - name: CHROME_DEVTOOLS_PROTOCOL_URL
              value: http://127.0.0.1:9222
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
          volumeMounts:
            - name: secrets
              mountPath: /var/run/secrets/cortex-api
              readOnly: true
      volumes:
        - name: secrets
          secret:
            secretName: cortex-api
            defaultMode: 0440
        - name: browser-data
          emptyDir:
            sizeLimit: 1Gi
        - name: browser-memory
          emptyDir:
            medium: Memory
            sizeLimit: 1Gi
