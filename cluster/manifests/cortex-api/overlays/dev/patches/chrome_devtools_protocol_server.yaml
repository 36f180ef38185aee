# Uses liveness for readiness: /readyz would make the whole Pod unready if no browser starts.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cortex-api
spec:
  template:
    spec:
      initContainers:
        - name: chrome-devtools-protocol-server
          image: localhost/hippocampus/chrome-devtools-protocol-server:dev
          imagePullPolicy: Always
          restartPolicy: Always
          env:
            - name: ADDRESS
              value: 127.0.0.1:59222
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
            # The RuntimeDefault seccomp profile prevents Chromium's sandbox from working. A page
            # that compromises the browser can then call cortex-api as any user. Remove this if your
            # nodes have a profile that allows the sandbox: see "The sandbox" in
            # cluster/applications/chrome-devtools-protocol-server.
            - name: SANDBOX
              value: "false"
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
      volumes:
        - name: browser-data
          emptyDir:
            sizeLimit: 1Gi
        - name: browser-memory
          emptyDir:
            medium: Memory
            sizeLimit: 1Gi
