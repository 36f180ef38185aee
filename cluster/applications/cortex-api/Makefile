# Installs the dependencies and builds the server.
.PHONY: install
install:
	@$(MAKE) --no-print-directory -C ../../.. cortex-api

# Runs a local server, and restarts it whenever a source file changes.
.PHONY: dev
dev:
	@../../../scripts/build/run-and-watch cortex-api
