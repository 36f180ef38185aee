# Generated from cluster/applications/exactly-one-pod-hook/skaffold.yaml by `make hook-manifests`. Do not edit.
# For `make dev` and `skaffold dev --port-forward`. Add `--profile istio` in a cluster with Istio.
apiVersion: skaffold/v4beta11
kind: Config
metadata:
  name: at-least-semaphore-pod-hook
build:
  artifacts:
    - image: localhost/hippocampus/at-least-semaphore-pod-hook
      context: ../../..
      docker:
        dockerfile: Dockerfile
        buildArgs:
          PRODUCT: at-least-semaphore-pod-hook
  local:
    push: false
    useBuildkit: true
manifests:
  kustomize:
    paths:
      - ../../manifests/at-least-semaphore-pod-hook/overlays/dev-plain
profiles:
  - name: istio
    manifests:
      kustomize:
        paths:
          - ../../manifests/at-least-semaphore-pod-hook/overlays/dev
deploy:
  kubectl: {}
portForward:
  - resourceType: deployment
    resourceName: at-least-semaphore-pod-hook
    namespace: at-least-semaphore-pod-hook
    port: 8080
    localPort: 8180
  - resourceType: deployment
    resourceName: at-least-semaphore-pod-hook
    namespace: at-least-semaphore-pod-hook
    port: 8081
    localPort: 8181
# Also replace the image in SIDECAR_IMAGE, so that the new build is injected.
resourceSelector:
  allow:
    - groupKind: Deployment.apps
      image:
        - .*
        # These paths omit list indices.
        - .spec.template.spec.containers.env.value
      labels:
        - .*
