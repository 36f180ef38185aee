# For both hooks on nodes older than Kubernetes 1.36, which do not support the default fence.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      labelSelector: app.kubernetes.io/component=webhook
