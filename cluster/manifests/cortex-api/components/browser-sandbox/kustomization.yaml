# Lets Chromium start its sandbox, so that agents can run the scripts of pages. Put chromium.json on
# every node first: see "Keep the sandbox on" in docs/how-to/chrome-devtools-protocol-server.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
