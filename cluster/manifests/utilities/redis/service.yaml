# Used for peer discovery, including Pods that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: redis
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - name: tcp-redis
      port: 6379
      targetPort: redis
      protocol: TCP
    - name: tcp-sentinel
      port: 26379
      targetPort: sentinel
      protocol: TCP
---
# For redis-proxy, which queries each ready server's role and writes to the primary.
apiVersion: v1
kind: Service
metadata:
  name: redis-writer
spec:
  clusterIP: None
  ports:
    - name: tcp-redis
      port: 6379
      targetPort: redis
      protocol: TCP
---
# For read-only clients.
apiVersion: v1
kind: Service
metadata:
  name: redis-reader
spec:
  clusterIP: None
  ports:
    - name: tcp-redis
      port: 6379
      targetPort: redis
      protocol: TCP
