apiVersion: v1
kind: Service
metadata:
  name: minio
spec:
  type: ClusterIP
  ports:
    # tcp, not http: the mesh must not normalize signed paths.
    - name: tcp-s3
      port: 9000
      targetPort: s3
      protocol: TCP
