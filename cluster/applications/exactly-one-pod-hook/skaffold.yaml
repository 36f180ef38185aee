# For `make dev` and `skaffold dev --port-forward`. Add `--profile istio` in a cluster with Istio.
apiVersion: skaffold/v4beta11
kind: Config
metadata:
  name: exactly-one-pod-hook
build:
  artifacts:
    - image: localhost/hippocampus/exactly-one-pod-hook
      context: ../../..
      docker:
        dockerfile: Dockerfile
        buildArgs:
          PRODUCT: exactly-one-pod-hook
  local:
    push: false
    useBuildkit: true
manifests:
  kustomize:
    paths:
      - ../../manifests/exactly-one-pod-hook/overlays/dev-plain
profiles:
  - name: istio
    manifests:
      kustomize:
        paths:
          - ../../manifests/exactly-one-pod-hook/overlays/dev
deploy:
  kubectl: {}
portForward:
  - resourceType: deployment
    resourceName: exactly-one-pod-hook
    namespace: exactly-one-pod-hook
    port: 8080
    localPort: 8080
  - resourceType: deployment
    resourceName: exactly-one-pod-hook
    namespace: exactly-one-pod-hook
    port: 8081
    localPort: 8081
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
