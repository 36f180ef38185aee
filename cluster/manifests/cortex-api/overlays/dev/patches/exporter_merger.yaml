apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    metadata:
      annotations:
        prometheus.io/port: "8083"
    spec:
      initContainers:
        - name: exporter-merger
          image: localhost/hippocampus/exporter-merger:dev
          imagePullPolicy: Always
          restartPolicy: Always
          env:
            - name: MERGER_PORT
              value: "8083"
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
