# Declares the protocols to the mesh. The webhook terminates TLS itself.
apiVersion: v1
kind: Service
metadata:
  name: exactly-one-pod-hook
  namespace: exactly-one-pod-hook
spec:
  ports:
    - port: 443
      protocol: TCP
      appProtocol: https
    - port: 8080
      protocol: TCP
      appProtocol: http
