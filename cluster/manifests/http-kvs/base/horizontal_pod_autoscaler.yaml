apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: http-kvs
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: http-kvs
  minReplicas: 2
  maxReplicas: 10
  # Measures only this container, because sidecars would distort the utilization.
  metrics:
    - type: ContainerResource
      containerResource:
        container: http-kvs
        name: cpu
        target:
          type: Utilization
          averageUtilization: 70
    - type: ContainerResource
      containerResource:
        container: http-kvs
        name: memory
        target:
          type: Utilization
          averageUtilization: 80
