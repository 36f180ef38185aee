# Uses liveness for readiness: /readyz would make the whole Pod unready during a Redis outage, which
# cortex-api tolerates.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    spec:
      initContainers:
        - name: redis-proxy
          image: localhost/hippocampus/redis-proxy:dev
          imagePullPolicy: Always
          restartPolicy: Always
          env:
            - name: LOCAL_ADDRESS
              value: 127.0.0.1:6379
            - name: MONITOR_ADDRESS
              value: 0.0.0.0:8081
            - name: REMOTE_ADDRESS
              value: cortex-api-redis-writer.cortex-api.svc.cluster.local:6379
            - name: READER_ROUTING
              value: "true"
            - name: READER_REMOTE_ADDRESS
              value: cortex-api-redis-reader.cortex-api.svc.cluster.local:6379
            - name: READ_YOUR_WRITES
              value: 1s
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
