# Lets agents read Google Drive as a service account. Put the key file in the
# `google-service-account-key` field of the Secret `cortex-api-agent`. This is a separate component
# because cortex-api does not start if a configured file is missing.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
