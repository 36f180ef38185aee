# For `make dev`.
apiVersion: skaffold/v4beta11
kind: Config
metadata:
  name: cortex-api
build:
  artifacts:
    - image: localhost/hippocampus/cortex-api
      context: ../../..
      docker:
        dockerfile: Dockerfile
        buildArgs:
          PRODUCT: cortex-api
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
    resourceName: cortex-api
    namespace: cortex-api
    port: 8080
    localPort: 8080
  - resourceType: deployment
    resourceName: cortex-api
    namespace: cortex-api
    port: 8084
    localPort: 8084
