apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hippocampus-etcd
spec:
  serviceName: hippocampus-etcd
  replicas: 3
  # Start in parallel: no member is ready until there is a quorum.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: hippocampus-etcd
      app.kubernetes.io/component: etcd
  template:
    metadata:
      labels:
        # Excluded from the mesh, because sidecars connect from every namespace.
        sidecar.istio.io/inject: "false"
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
        prometheus.io/path: /metrics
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
      # Members on the same node fail together. Use DoNotSchedule if you have at least three nodes.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: hippocampus-etcd
              app.kubernetes.io/component: etcd
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: hippocampus-etcd
              app.kubernetes.io/component: etcd
      containers:
        - name: etcd
          # /livez and /readyz require 3.5.12 or later.
          image: gcr.io/etcd-development/etcd:v3.5.19
          command:
            - /usr/local/bin/etcd
          args:
            - --name=$(POD_NAME)
            # A subdirectory of the volume, so that etcd creates it with the permissions it
            # requires.
            - --data-dir=/var/lib/etcd/data
            # No TLS or password: only the NetworkPolicy restricts access. In a cluster with
            # untrusted tenants, enable both and give the sidecars a --sidecar-secret.
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD_NAME).hippocampus-etcd.hippocampus-etcd.svc.cluster.local:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD_NAME).hippocampus-etcd.hippocampus-etcd.svc.cluster.local:2380
            - --initial-cluster=hippocampus-etcd-0=http://hippocampus-etcd-0.hippocampus-etcd.hippocampus-etcd.svc.cluster.local:2380,hippocampus-etcd-1=http://hippocampus-etcd-1.hippocampus-etcd.hippocampus-etcd.svc.cluster.local:2380,hippocampus-etcd-2=http://hippocampus-etcd-2.hippocampus-etcd.hippocampus-etcd.svc.cluster.local:2380
            - --initial-cluster-token=hippocampus-etcd
            # Applies only to the first start. A member that lost its data must be removed and added
            # again; see etcd's recovery documentation.
            - --initial-cluster-state=new
            - --listen-metrics-urls=http://0.0.0.0:2381
            # Locks do not need old revisions.
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=1h
            - --quota-backend-bytes=536870912
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: client
              containerPort: 2379
              protocol: TCP
            - name: peer
              containerPort: 2380
              protocol: TCP
            - name: metrics
              containerPort: 2381
              protocol: TCP
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              cpu: "1"
              memory: 1Gi
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /var/lib/etcd
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 2Gi
