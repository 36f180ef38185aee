# Generated from cluster/charts/hippocampus by `make hook-manifests`. Do not edit.
# Makes an `images` entry in any overlay also change SIDECAR_IMAGE.
images:
  - kind: Deployment
    path: spec/template/spec/containers[]/env[]/value
