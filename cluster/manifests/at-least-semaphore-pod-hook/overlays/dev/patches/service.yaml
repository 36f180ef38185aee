# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/patches/service.yaml by `make hook-manifests`. Do not edit.
# Declares the protocols to the mesh. The webhook terminates TLS itself.
apiVersion: v1
kind: Service
metadata:
  name: at-least-semaphore-pod-hook
  namespace: at-least-semaphore-pod-hook
spec:
  ports:
    - port: 443
      protocol: TCP
      appProtocol: https
    - port: 8080
      protocol: TCP
      appProtocol: http
