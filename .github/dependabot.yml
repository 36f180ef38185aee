# Proposes new pins. It cannot change the workflows' `image`; `make lint` says when that differs from the
# Dockerfile's.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: weekly}
  - package-ecosystem: docker
    directories: ["/", "/cluster/manifests/utilities/*", "/cluster/manifests/*/overlays/dev"]
    schedule: {interval: weekly}
    ignore:
      - dependency-name: "*hippocampus/*"
