# Both targets rebuild and restart whenever a source file changes. See CONTRIBUTING.md.
#
# Runs in a local cluster.
.PHONY: dev
dev:
	@../../../scripts/deploy/develop http-kvs

# Without a cluster.
.PHONY: run
run: export STORE ?= ./.build/values
run:
	@../../../scripts/build/run-and-watch http-kvs
