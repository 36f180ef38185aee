# Allows for a development cluster that shares its CPUs with a build.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: exactly-one-pod-hook
webhooks:
  - name: exactly-one-pod-hook.kaidotio.github.io
    timeoutSeconds: 10
  - name: workloads.exactly-one-pod-hook.kaidotio.github.io
    timeoutSeconds: 10
