# Headless: each member is reachable as hippocampus-etcd-<n>.hippocampus-etcd even before it is
# ready, which peer discovery requires.
apiVersion: v1
kind: Service
metadata:
  name: hippocampus-etcd
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: hippocampus-etcd
    app.kubernetes.io/component: etcd
  ports:
    - name: tcp-client
      port: 2379
      targetPort: client
      protocol: TCP
    - name: tcp-peer
      port: 2380
      targetPort: peer
      protocol: TCP
