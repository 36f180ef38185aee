# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
  labels:
    app.kubernetes.io/name: at-least-semaphore-pod-hook
    app.kubernetes.io/component: webhook
    app.kubernetes.io/part-of: hippocampus
    hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: at-least-semaphore-pod-hook
      app.kubernetes.io/component: webhook
  template:
    metadata:
      labels:
        app.kubernetes.io/name: at-least-semaphore-pod-hook
        app.kubernetes.io/component: webhook
        app.kubernetes.io/part-of: hippocampus
        hippocampus.kaidotio.github.io/installation: at-least-semaphore-pod-hook
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: "8080"
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: at-least-semaphore-pod-hook
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      priorityClassName: "at-least-semaphore-pod-hook-high"
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - preference:
              matchExpressions:
              - key: node-role.kubernetes.io/control-plane
                operator: DoesNotExist
            weight: 100
      tolerations:
        - effect: NoExecute
          key: node.kubernetes.io/not-ready
          operator: Exists
          tolerationSeconds: 30
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        # The scheduler ignores all soft constraints on nodes that lack one of their keys, such as the zone.
        # Nodes that are cordoned, unreachable or otherwise tainted do not count, so one node is enough.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: at-least-semaphore-pod-hook
              app.kubernetes.io/component: webhook
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: at-least-semaphore-pod-hook
              app.kubernetes.io/component: webhook
      containers:
        - name: webhook
          image: localhost/hippocampus/at-least-semaphore-pod-hook:dev
          imagePullPolicy: IfNotPresent
          args:
            - webhook
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: "CERTIFICATE_MODE"
              value: "self-managed"
            - name: "ENABLE_CONTROLLER"
              value: "true"
            - name: "ENABLE_SECRET_PATH"
              value: "true"
            - name: "LOCK_MODE"
              value: "kubernetes"
            - name: "SIDECAR_IMAGE"
              value: "localhost/hippocampus/at-least-semaphore-pod-hook:dev"
            - name: "SIDECAR_IMAGE_PULL_POLICY"
              value: "IfNotPresent"
          ports:
            - name: webhook
              containerPort: 9443
              protocol: TCP
            - name: metrics
              containerPort: 8080
              protocol: TCP
            - name: probes
              containerPort: 8081
              protocol: TCP
            - name: store
              containerPort: 9444
              protocol: TCP
          resources:
            limits:
              cpu: "1"
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 128Mi
          livenessProbe:
            httpGet:
              path: /healthz
              port: probes
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            # Keeps serving until every API server has observed the endpoint's removal.
            preStop:
              sleep:
                seconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
          volumeMounts:
            - name: api-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      # Any user can read the files, because the Pod's user and group are not known here.
      volumes:
        # Mounted only in the webhook container, not in injected containers.
        - name: api-access
          projected:
            defaultMode: 0444
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
