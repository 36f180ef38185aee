# Like dev, for a cluster without Istio and External Secrets. Create the Secret `cortex-api`
# yourself.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cortex-api
resources:
  - ../dev
  - network_policy.yaml
components:
  - ../../../utilities/without-istio
patches:
  - path: patches/cortex_api.yaml
  - path: patches/external_secrets.yaml
    target:
      group: external-secrets\.io
