# Both targets rebuild and restart whenever a source file changes. See CONTRIBUTING.md.
#
# Runs in a local cluster.
.PHONY: dev
dev:
	@../../../scripts/develop cortex-api

# Without a cluster.
.PHONY: run
run:
	@../../../scripts/run-and-watch cortex-api
