# Lets agents search the web through your SearXNG instance: the Service `searxng` in the namespace
# `searxng`. It must enable the `json` format and allow connections from this namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network_policy.yaml
patches:
  - path: deployment.yaml
  - target:
      kind: Sidecar
      name: cortex-api
    patch: |-
      - op: add
        path: /spec/egress/0/hosts/-
        value: searxng/*
