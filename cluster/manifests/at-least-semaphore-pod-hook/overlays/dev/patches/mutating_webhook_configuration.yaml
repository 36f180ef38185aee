# Generated from cluster/manifests/exactly-one-pod-hook/overlays/dev/patches/mutating_webhook_configuration.yaml by `make hook-manifests`. Do not edit.
# Allows for a development cluster that shares its CPUs with a build.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: at-least-semaphore-pod-hook
webhooks:
  - name: at-least-semaphore-pod-hook.kaidotio.github.io
    timeoutSeconds: 10
  - name: workloads.at-least-semaphore-pod-hook.kaidotio.github.io
    timeoutSeconds: 10
