# For both hooks: selects the liveness fence instead of the supervisor. It does not guarantee mutual
# exclusion, and each admission warns about that.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      labelSelector: app.kubernetes.io/component=webhook
