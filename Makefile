# The few commands people remember. `make` alone lists them.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
# What scripts/install-programs brings.
export PATH := $(CURDIR)/.build/tools:$(PATH)

# Executables that are released, each with an image of the same name.
PRODUCTS := exactly-one-pod-hook at-least-semaphore-pod-hook http-kvs exporter-merger redis-proxy \
  chrome-devtools-protocol-server cortex-api
DIST := .build/dist
SWIFT_SOURCES := $(wildcard Sources Tests Benchmarks Package.swift)
# Tests and the demo run optimised code: it takes long to build, and a fraction of the time to run.
# Where all is built for one run, not optimising saves more than it costs; that is no debug build, in
# which the options' parser alone examines itself for a second whenever a process starts. Tests with
# crowds and many repetitions are larger with `make test SOAK=1`.
OPTIMISED := -c release -Xswiftc -enable-testing -Xswiftc -use-ld=lld \
  $(if $(CI),-debug-info-format none -Xswiftc -Onone -Xcc -O0)
# All tests, and all that they need. `--build-tests` would build every tool of every package too, such
# as a compiler for protocol buffers.
TESTS := --product hippocampusPackageTests
# Arguments for `swift test`, such as TEST_ARGUMENTS='--filter RESPTests'.
TEST_ARGUMENTS :=

.PHONY: help
help: ## List the commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: demo
demo: dependencies ## Show the two hooks at work, with real Redis servers, webhooks and sidecars
	@scripts/quietly build-demo swift build $(OPTIMISED) --product demo
	@.build/release/demo

.PHONY: $(PRODUCTS) provider-constant
$(PRODUCTS) provider-constant: # One program, as demo and tests build it.
	@scripts/quietly "build-$@" swift build $(OPTIMISED) --product "$@"
	@echo ".build/release/$@ is built"

.PHONY: test
test: dependencies ## Build and run all tests, those against real servers included
	@scripts/quietly build-tests swift build $(OPTIMISED) $(TESTS)
	@scripts/run-tests $(TEST_ARGUMENTS)

.PHONY: faults
faults: dependencies ## Ten minutes of faults for the locks, then some for the semaphores; FAULT_SEED=… repeats them
	@scripts/quietly build-tests swift build $(OPTIMISED) $(TESTS)
	@SOAK=1 scripts/run-tests --filter LockFaultTests
	@scripts/run-tests --filter 'FlawedStoreTests|LockHistoryTests|SemaphoreChaosTests'

.PHONY: lint
lint: ## Check format and style of the sources, the scripts and the documents
	@swift format lint --strict --parallel --recursive $(SWIFT_SOURCES)
	@scripts/check-sources
	@python3 -B -m unittest discover -q -s Benchmarks

.PHONY: format
format: ## Format the Swift sources in place
	@swift format --in-place --parallel --recursive $(SWIFT_SOURCES)

.PHONY: manifests
manifests: ## Render everything in cluster/ and validate it, alerts too
	@scripts/install-programs kubectl
	@python=$$(scripts/python-environment) \
	  && "$$python" scripts/check-manifests && "$$python" scripts/check-observability \
	  && "$$python" -B -m unittest discover -q -s scripts/manifest_checks_tests -t scripts

.PHONY: reference
reference: ## Write docs/reference/ from what the built executables say of themselves
	@python3 scripts/generate-reference .build/release

.PHONY: man
man: ## Write pages for man(1) into .build/man
	@python3 scripts/generate-reference --man .build/man .build/release

.PHONY: e2e
e2e: dependencies ## Test the hooks in a cluster: a scripted one, or make e2e KUBECONFIG=FILE
	@scripts/quietly build-demo swift build $(OPTIMISED) --product demo
	@HOOK_EXECUTABLES="$(CURDIR)/.build/release" KUBECONFIG="$(KUBECONFIG)" \
	  WEBHOOK_HOST="$(WEBHOOK_HOST)" "$$(scripts/python-environment)" -B Tests/Hooks/EndToEnd/run.py

.PHONY: e2e-kubernetes
e2e-kubernetes: dependencies ## The same with Kubernetes' own API server and controllers, started on this machine
	@scripts/install-programs kube-apiserver kube-controller-manager
	@"$$(scripts/python-environment)" -B Tests/Hooks/EndToEnd/control_plane.py $(MAKE) --no-print-directory e2e

.PHONY: docs
docs: dependencies ## Write the reference of the library modules (DocC) into .build/documentation
	@scripts/quietly build-tests swift build $(OPTIMISED) $(TESTS)
	@scripts/generate-documentation

.PHONY: build
build: ## Build static, stripped release binaries into .build/dist
	@mkdir -p $(DIST)
	@for product in $(PRODUCTS); do \
	  scripts/quietly "release-$$product" \
	    swift build -c release --static-swift-stdlib --product "$$product"; \
	  cp "$$(swift build -c release --static-swift-stdlib --show-bin-path)/$$product" $(DIST)/; \
	  strip --strip-all "$(DIST)/$$product"; \
	  ls -lh "$(DIST)/$$product" | awk '{ print $$9, $$5 }'; \
	done

.PHONY: bench
bench: bench-binaries ## Measure the release binaries beside others at the same work: Benchmarks/RESULTS.md; ONLY=http-kvs
	@Benchmarks/all $(ONLY)

.PHONY: bench-quick
bench-quick: bench-binaries ## The same in some minutes, to see that it works: .build/bench-quick/RESULTS.md
	@Benchmarks/all --quick $(ONLY)

.PHONY: bench-binaries
bench-binaries: build
	@for product in admission-constant s3-constant exposition-parse provider-constant; do \
	  scripts/quietly "release-$$product" \
	    swift build -c release --static-swift-stdlib --product "$$product"; \
	  cp "$$(swift build -c release --static-swift-stdlib --show-bin-path)/$$product" $(DIST)/; \
	done

.PHONY: dependencies
dependencies: ## Install what tests and demo need (Redis, etcd, Chromium, kubectl …)
	@scripts/install-test-dependencies

.PHONY: clean
clean: ## Remove everything that was built
	@rm -rf .build
