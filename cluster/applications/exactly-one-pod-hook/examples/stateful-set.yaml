# Three members with a disk each, as a database has them. Each notes its starts on its disk.
# It has no guard: docs/tutorials/stateful-set.md adds a lock for each member.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shard
  labels:
    app.kubernetes.io/name: shard
spec:
  replicas: 3
  serviceName: shard
  selector:
    matchLabels:
      app.kubernetes.io/name: shard
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shard
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: member
          image: docker.io/library/busybox:1.37
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              echo "$HOSTNAME has started" >>/data/starts
              sync /data/starts
              touch /run/member/ready
              while true; do sleep 1; done
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 32Mi
          readinessProbe:
            exec:
              command: [test, -e, /run/member/ready]
            periodSeconds: 2
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /data
            - name: run
              mountPath: /run/member
      volumes:
        - name: run
          emptyDir:
            medium: Memory
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
