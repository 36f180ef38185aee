# For `make dev`.
apiVersion: skaffold/v4beta11
kind: Config
metadata:
  name: http-kvs
build:
  artifacts:
    - image: localhost/hippocampus/http-kvs
      context: ../../..
      docker:
        dockerfile: Dockerfile
        buildArgs:
          PRODUCT: http-kvs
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
    resourceName: http-kvs
    namespace: http-kvs
    port: 8080
    localPort: 8080
  - resourceType: deployment
    resourceName: http-kvs
    namespace: http-kvs
    port: 8081
    localPort: 8081
