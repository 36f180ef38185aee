# For a cluster without Istio. Removes the mesh resources and their network policies. For http-kvs
# and cortex-api, your overlay must then define which clients may connect.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: delete.yaml
    target:
      group: .*\.istio\.io
  - path: delete.yaml
    target:
      kind: NetworkPolicy
      name: .*-mesh
  - target:
      kind: Namespace
    patch: |-
      - op: remove
        path: /metadata/labels/istio-injection
      - op: add
        path: /metadata/labels/pod-security.kubernetes.io~1enforce
        value: restricted
