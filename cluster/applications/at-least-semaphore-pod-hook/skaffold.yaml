# For `make dev`.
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
      - development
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
