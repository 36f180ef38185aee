# An application, its exporter and exporter-merger, exposed to Prometheus as one endpoint.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels:
      app: shop
  template:
    metadata:
      labels:
        app: shop
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        # Otherwise the Istio proxy and the merger would scrape each other in a loop.
        prometheus.istio.io/merge-metrics: "false"
    spec:
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # A native sidecar (Kubernetes 1.29 or later): it starts before the application and stops
        # after it.
        - name: exporter-merger
          image: localhost/hippocampus/exporter-merger:dev
          restartPolicy: Always
          args:
            - --address=:8080
            # Keeps memory use under the limit below.
            - --max-total-bytes=33554432
            - --url=http://127.0.0.1:9121/metrics
            # The Istio proxy. Remove it if there is none, or it is reported as down.
            - --url=http://127.0.0.1:15020/stats/prometheus
          ports:
            - name: metrics
              containerPort: 8080
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 128Mi
          readinessProbe:
            httpGet:
              path: /healthz
              port: metrics
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      containers:
        - name: redis
          image: docker.io/library/redis:8.8
          args: [--save, ""]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
        - name: redis-exporter
          image: docker.io/oliver006/redis_exporter:v1.45.0
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
