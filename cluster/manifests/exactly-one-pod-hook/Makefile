# Deploys to a local cluster, and redeploys whenever a source file changes. See CONTRIBUTING.md.
.PHONY: dev
dev:
	@../../../scripts/deploy/develop exactly-one-pod-hook
