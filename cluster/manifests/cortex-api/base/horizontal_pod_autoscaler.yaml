apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: cortex-api
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: cortex-api
  minReplicas: 2
  maxReplicas: 10
  # Measures only this container, because sidecars would distort the utilization.
  metrics:
    - type: ContainerResource
      containerResource:
        container: cortex-api
        name: cpu
        target:
          type: Utilization
          averageUtilization: 70
    - type: ContainerResource
      containerResource:
        container: cortex-api
        name: memory
        target:
          type: Utilization
          averageUtilization: 80
