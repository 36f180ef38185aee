# Three independent Redis masters for Redlock. For the semaphore, the first also stores the permits.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: exactly-one-pod-hook-redis
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook-redis
    app.kubernetes.io/component: redis
    app.kubernetes.io/part-of: hippocampus
spec:
  serviceName: exactly-one-pod-hook-redis
  replicas: 3
  podManagementPolicy: Parallel
  # Before a rollout restarts the next master, sidecars must resolve this one's new address, which
  # DNS may cache for 30 s, and renew there.
  minReadySeconds: 45
  selector:
    matchLabels:
      app.kubernetes.io/component: redis
      app.kubernetes.io/part-of: hippocampus
  template:
    metadata:
      labels:
        app.kubernetes.io/name: exactly-one-pod-hook-redis
        app.kubernetes.io/component: redis
        app.kubernetes.io/part-of: hippocampus
        # Excluded from the mesh, because sidecars connect from every namespace.
        sidecar.istio.io/inject: "false"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Masters on the same node fail together. Use DoNotSchedule if you have at least three nodes.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: redis
              app.kubernetes.io/part-of: hippocampus
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: redis
              app.kubernetes.io/part-of: hippocampus
      containers:
        - name: redis
          image: docker.io/library/redis:8.8@sha256:6e61ab45b3e867bacbef2fdd969ec74f4e0f8aaca8cc946cb8ac0c494035e7e7
          command:
            - redis-server
          args:
            # Locks, permits and fencing counters must survive a restart, so every write is synced.
            - --dir
            - /data
            - --appendonly
            - "yes"
            - --appendfsync
            - always
            - --save
            - ""
            # When memory is full, writes fail. No key is evicted.
            - --maxmemory
            - 96mb
            - --maxmemory-policy
            - noeviction
            # No password: only the NetworkPolicy restricts access. With untrusted tenants, add ACL
            # users and TLS, and give the sidecars a --sidecar-secret.
            - --protected-mode
            - "no"
          ports:
            - name: redis
              containerPort: 6379
              protocol: TCP
          resources:
            requests:
              cpu: 100m
              memory: 64Mi
            limits:
              cpu: "1"
              memory: 160Mi
          livenessProbe:
            tcpSocket:
              port: redis
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec:
              command:
                - redis-cli
                # Fails while the server loads its data.
                - -e
                - ping
            periodSeconds: 5
            timeoutSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 1Gi
---
# Headless, so that each master has its own DNS name.
apiVersion: v1
kind: Service
metadata:
  name: exactly-one-pod-hook-redis
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook-redis
    app.kubernetes.io/component: redis
    app.kubernetes.io/part-of: hippocampus
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: redis
    app.kubernetes.io/part-of: hippocampus
  ports:
    - name: tcp-redis
      port: 6379
      targetPort: redis
      protocol: TCP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: exactly-one-pod-hook-redis
  namespace: exactly-one-pod-hook
  labels:
    app.kubernetes.io/name: exactly-one-pod-hook-redis
    app.kubernetes.io/component: redis
    app.kubernetes.io/part-of: hippocampus
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: redis
      app.kubernetes.io/part-of: hippocampus
