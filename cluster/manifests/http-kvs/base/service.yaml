apiVersion: v1
kind: Service
metadata:
  name: http-kvs
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: http-kvs
    app.kubernetes.io/component: server
  ports:
    - name: http
      port: 8080
      targetPort: http
      protocol: TCP
