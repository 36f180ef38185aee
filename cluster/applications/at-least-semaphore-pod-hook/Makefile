# Generated from cluster/applications/exactly-one-pod-hook/Makefile by `make hook-manifests`. Do not edit.
# Deploys to a local cluster, and redeploys whenever a source file changes. See CONTRIBUTING.md.
.PHONY: dev
dev:
	@../../../scripts/deploy/develop at-least-semaphore-pod-hook
