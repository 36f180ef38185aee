# Makes an `images` entry in any overlay also change SIDECAR_IMAGE.
images:
  - kind: Deployment
    path: spec/template/spec/containers[]/env[]/value
