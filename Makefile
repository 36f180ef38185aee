# The project's commands. `make` alone lists them.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
# SwiftPM runs one build at a time, and uses all cores for it.
.NOTPARALLEL:
# scripts/setup/tools puts programs here.
export PATH := $(CURDIR)/.build/tools:$(PATH)

# The released executables. Each has an image of the same name.
PRODUCTS := exactly-one-pod-hook at-least-semaphore-pod-hook http-kvs exporter-merger redis-proxy \
  chrome-devtools-protocol-server cortex-api
CONTROL_PLANE := kubectl kube-apiserver kube-controller-manager etcd-3.5 openssl python3
# `make e2e` uses kind if Docker is running. Otherwise it assembles a cluster from these programs.
NAMESPACE_CLUSTER := $(CONTROL_PLANE) kube-scheduler kubelet kube-proxy containerd runc cni-plugins dnsmasq \
  ip iptables
E2E_PROGRAMS := exactly-one-pod-hook at-least-semaphore-pod-hook
# Only one group of scenarios each needs http-kvs, and the four programs in the Pod of cortex-api.
e2e_selects = $(if $(filter $(1),$(SKIP)),,$(filter all $(1)%,$(ONLY)))
E2E_PROGRAMS += $(if $(call e2e_selects,http-kvs),http-kvs)
E2E_PROGRAMS += $(if $(call e2e_selects,cortex-api),cortex-api redis-proxy chrome-devtools-protocol-server exporter-merger)
SWIFT_SOURCES := Sources Tests Benchmarks Package.swift
# This optimised build has its own folder, so that it does not invalidate the build of demo and tests.
# scripts/release/sbom, which the tests run on these programs, reads the map of lld.
SOAK_BUILD := -c release -Xswiftc -enable-testing -Xswiftc -use-ld=lld --scratch-path .build/soak
SIMULATOR := .build/soak/release/simulator
DIST := .build/dist
# Unlike scripts/setup/tools, this also works on other operating systems.
NEED_PYTHON := command -v python3 >/dev/null || scripts/setup/tools python3
PREPARE_TESTS := scripts/setup/tools python3 && scripts/test/prepare

# `make` lists these first.
COMMON := demo test install uninstall demo-cortex build images clean

.PHONY: help
help: ## List the commands
	@awk -F ':.*## ' -v common='$(COMMON)' '/^[a-z0-9-]+:.*## / { line[$$1] = sprintf("make %-15s %s", $$1, $$2); all[++n] = $$1 } \
	  END { for (i = 1; i <= split(common, first, " "); i++) { print line[first[i]]; delete line[first[i]] } \
	        print "\nFor contributors:"; for (i = 1; i <= n; i++) if (all[i] in line) print line[all[i]] }' $(MAKEFILE_LIST)

.PHONY: demo
demo: demo-needs ## Show both hooks at work, installed by their chart on a real API server
	@python3 -B Demo/hooks.py

# Downloads the demo's control plane while the hooks are built.
.PHONY: demo-needs
demo-needs:
	@scripts/setup/require-debian
	@scripts/setup/tools c-libraries
	@[ -x .build/unoptimised/exactly-one-pod-hook ] || echo "The first build takes 6 to 12 minutes on two cores."
	@scripts/build/alongside 'make --no-print-directory demo-tools' \
	  scripts/build/product exactly-one-pod-hook at-least-semaphore-pod-hook

.PHONY: demo-tools
demo-tools:
	@scripts/setup/tools $(CONTROL_PLANE) helm

DEMO_CORTEX = python=$$(scripts/setup/python-environment Tests/Support/python/local_models.txt) && \
  "$$python" -B Demo/cortex_api.py

.PHONY: demo-cortex
demo-cortex: cortex-api ## Chat with a small local model through cortex-api; MODEL=… names another, or a path
	@scripts/setup/tools python3 ollama
	@$(DEMO_CORTEX) $(if $(MODEL),'$(MODEL)')

.PHONY: test
test: ## Run the tests that need no server but Redis; ONLY=KVS names folders in Tests/, FILTER=text names tests
	@scripts/setup/require-debian
	@$(PREPARE_TESTS) $(ONLY)
	@scripts/test/run $(ONLY) --filter '$(FILTER)'

.PHONY: test-all
test-all: ## Run all tests, also those with clusters, S3 servers and browsers; takes ONLY and FILTER too
	@$(PREPARE_TESTS) --all $(ONLY)
	@scripts/test/run --all $(ONLY) --filter '$(FILTER)'

.PHONY: test-dist
test-dist: ## Run the tests that start programs on those of `make build`
	@$(PREPARE_TESTS) --all --no-build $(ONLY)
	@scripts/build/dist $(PRODUCTS) provider-constant
	@PROGRAMS=$(DIST) scripts/test/run --all --programs-only $(ONLY) --filter '$(FILTER)'

# The unit tests of all modules that use threads or tasks.
CONCURRENT_TESTS := $(filter-out Tests/Fuzzing/% Tests/Support/% \
  $(addprefix %/,ExpositionFormatsTests GzipTests JSONTests LLMProtocolsTests PrometheusTests), \
  $(wildcard Tests/*/*Tests))
RACE_TESTS = $(or $(foreach path,$(ONLY),$(or $(filter Tests/$(path:Tests/%=%)%,$(CONCURRENT_TESTS)),$(path))), \
  $(CONCURRENT_TESTS))

.PHONY: test-races
test-races: ## Run the unit tests of the concurrent modules under ThreadSanitizer; ONLY=… selects
	@export RACES=1 && $(PREPARE_TESTS) --all $(RACE_TESTS)
	@PROGRAMS=.build/races/unoptimised scripts/test/run --all --filter '$(FILTER)' $(RACE_TESTS)

.PHONY: test-models
test-models: cortex-api chrome-devtools-protocol-server ## Test cortex-api on llama-server, Ollama and Open WebUI; RECORD=1 updates the recordings
	@scripts/setup/tools python3 ollama llama-server
	@scripts/setup/python-environment >/dev/null
	@scripts/setup/python-environment Tests/Cortex/Clients/frameworks.txt >/dev/null
	@python3 -B Tests/Support/python/local_models.py
	@MODELS=$(if $(filter-out 0,$(RECORD)),record,real) scripts/test/run --all --filter '$(FILTER)' \
	  Cortex/Clients/test_{real_models,coding_clients}
	@scripts/setup/tools chromium
	@UV_EXCLUDE=Tests/Cortex/Clients/open_webui_excluded.txt \
	  scripts/setup/python-environment Tests/Cortex/Clients/open_webui.txt >/dev/null
	@MODELS=$(if $(filter-out 0,$(RECORD)),record,real) PYTHONPATH=Tests/Support/python \
	  .build/venv/bin/python -B Tests/Cortex/Clients/open_webui.py
	@$(DEMO_CORTEX) .build/models/test.gguf </dev/null
	@$(DEMO_CORTEX) </dev/null
	@MODELS=real scripts/test/run --all --jobs 1 --filter '$(FILTER)' Documents/test_{cortex,coding_clients}

soak simulate fuzz: export ENABLE_TESTING = 1

.PHONY: soak
soak: ## Run the tests at full size, optimised, with their timing checks; takes hours
	@export SOAK=1 && $(PREPARE_TESTS) --all $(ONLY)
	@scripts/setup/tools bazel chromedriver prometheus-3 vault syft
	@for name in $(PRODUCTS); do scripts/release/image-root $$name; done
	@scripts/build/with-progress build-soak swift build $(SOAK_BUILD) --product hippocampusPackageTests
	@SOAK=1 PROGRAMS=.build/soak/release scripts/test/run --all --jobs 1 $(ONLY) --filter '$(FILTER)'

.PHONY: simulate
simulate: ## Simulate the hooks under faults for DURATION=60 seconds; ONLY=lock/redis selects, SEED=… traces one
	@scripts/setup/tools c-libraries
	@scripts/build/with-progress build-soak swift build $(SOAK_BUILD) --product simulator
	@$(if $(SEED),$(SIMULATOR) --trace --seed '$(SEED)', \
	  scripts/test/simulate $(SIMULATOR) '$(or $(DURATION),60)' --only '$(ONLY)')

.PHONY: queue-histories
queue-histories: ## Check the queue of Jobs on 2,500 generated histories
	@$(PREPARE_TESTS) Hooks/HookWebhookTests
	@SOAK=1 scripts/test/run Hooks/HookWebhookTests --filter QueueHistoryTests

.PHONY: model
model: ## Check the model of the witness protocol exhaustively, with spin
	@scripts/setup/tools gcc spin
	@Tests/Hooks/Model/check

.PHONY: fuzz
fuzz: ## Fuzz each network parser for DURATION=600 seconds, with AddressSanitizer; ONLY=json selects
	@scripts/setup/tools c-libraries python3
	@FUZZ=1 scripts/build/with-progress build-fuzzer swift build $(SOAK_BUILD) --product fuzzer
	@scripts/test/fuzz .build/soak/release/fuzzer --seconds '$(or $(DURATION),600)' $(ONLY)

.PHONY: build-tests
build-tests:
	@$(PREPARE_TESTS)

.PHONY: $(PRODUCTS) pod-supervisor
$(PRODUCTS) pod-supervisor: # One program, built as for the demo and the tests.
	@scripts/build/product $@
	@echo ".build/unoptimised/$@ is built; for the fast .build/dist/$@, run: make build ONLY=$@"

.PHONY: lint
lint: ## Check format, style, Python types, and that imports follow the architecture diagram
	@scripts/setup/tools python3 actionlint mypy ruff shellcheck
	@actionlint
	@swift format lint --strict --parallel --recursive $(SWIFT_SOURCES)
	@scripts/check/sources
	@scripts/check/python-types
	@scripts/check/imports
	@scripts/check/controller-folders
	@python3 -B -m unittest discover -q -s Tests/Scripts -p 'test_check_*.py'
	@python3 -B -m unittest discover -q -s Benchmarks

.PHONY: format
format: ## Format the Swift sources in place
	@swift format --in-place --parallel --recursive $(SWIFT_SOURCES)

.PHONY: manifests
manifests: ## Render and validate everything in cluster/, including alerts
	@scripts/setup/tools helm kubectl promtool redis-server python3
	@scripts/generate/manifests --check
	@python=$$(scripts/setup/python-environment) \
	  && "$$python" scripts/check/manifests && "$$python" scripts/check/observability \
	  && "$$python" -B -m unittest discover -q -s scripts/lib/manifest_checks_tests -t scripts/lib

.PHONY: hook-manifests
hook-manifests: ## Regenerate the hooks' Kustomize bases from the chart, and the semaphore's overlays
	@scripts/setup/tools helm python3
	@scripts/generate/manifests

.PHONY: reference
reference: ## Regenerate docs/reference/ from the executables and the manifests
	@scripts/build/product $(PRODUCTS)
	@scripts/setup/tools kubectl
	@"$$(scripts/setup/python-environment)" scripts/generate/reference .build/unoptimised
	@"$$(scripts/setup/python-environment)" scripts/generate/network-reference

.PHONY: screenshots
screenshots: ## Retake the screenshots in docs/images/ from the executables (5 minutes)
	@scripts/setup/tools chromium redis-8-server openssl
	@scripts/build/product $(PRODUCTS)
	@PYTHONPATH=Tests/Support/python "$$(scripts/setup/python-environment)" Tests/Hooks/Programs/screenshots.py
	@PYTHONPATH=Tests/Support/python "$$(scripts/setup/python-environment)" Tests/Cortex/Clients/screenshot.py

.PHONY: man
man: ## Write manual pages into .build/man
	@scripts/build/product $(PRODUCTS)
	@"$$(scripts/setup/python-environment)" scripts/generate/reference --man .build/man .build/unoptimised

E2E = "$$(scripts/setup/python-environment)" -B Tests/Hooks/EndToEnd/run.py --programs '$(or $(PROGRAMS),$(DIST))' \
  --manifests '$(or $(MANIFESTS),.)' --store '$(or $(STORE),leases)' $(if $(SEED),--seed '$(SEED)') $(ONLY)

# The first command refuses a wrong selection before the build.
.PHONY: e2e
e2e: ## Run the core scenarios on two real kubelets; ONLY=all or ONLY=… selects others, STORE=leases|redis|etcd
	@$(E2E) --list >/dev/null
	@$(if $(PROGRAMS),,scripts/build/dist $(E2E_PROGRAMS))
	@$(if $(call e2e_selects,upgrade),FROM='$(FROM)' scripts/build/revision >/dev/null)
	@scripts/setup/tools kubectl openssl gcc e2fsck busybox sqlite3 redis-server redis-8-server etcd-3.5 etcdctl etcdutl crane curl docker-registry helm promtool \
	  s6-svscan $(if $(call e2e_selects,migrations),alembic postgresql) \
	  $$(docker info >/dev/null 2>&1 && echo kind || echo $(NAMESPACE_CLUSTER))
	@$(E2E)

# `make uninstall ONLY=…` must not remove both hooks.
REFUSE_ONLY = $(if $(ONLY),$(error make $@ does not take ONLY; to keep one hook, run make install with \
  SET=semaphore.enabled=false or SET=exactlyOne.enabled=false))

# scripts/deploy/hooks describes the variables: REGISTRY, TAG, SET, VALUES, PROGRAMS, BUILD and FORCE.
.PHONY: install
install: ## Build, push and install or upgrade both hooks in the current kubectl context: REGISTRY=host/path
	@$(REFUSE_ONLY)$(NEED_PYTHON)
	@scripts/deploy/hooks install

.PHONY: uninstall
uninstall: ## Remove the hooks; if guarded Pods exist, only with FORCE=1
	@$(REFUSE_ONLY)$(NEED_PYTHON)
	@scripts/deploy/hooks uninstall

.PHONY: docs
docs: build-tests ## Write the API reference of the libraries (DocC) into .build/documentation
	@scripts/generate/documentation

.PHONY: docs-site
docs-site: ## Build the documentation site into .build/site, and check its links
	@"$$(scripts/setup/python-environment)" scripts/generate/site

.PHONY: build
build: ## Build optimised, static, stripped binaries into .build/dist; ONLY=… names some
	@scripts/build/dist $(or $(ONLY),$(PRODUCTS))

IMAGE_PROGRAMS = $(if $(PROGRAMS)$(PLATFORM),,$(filter $(PRODUCTS),$(or $(ONLY),$(PRODUCTS))))

.PHONY: images
images: ## Build the images; ONLY=… names some, REGISTRY=… PUSH=1 publishes them
	@$(NEED_PYTHON)
	@scripts/release/images --check $(ONLY)
	@$(if $(IMAGE_PROGRAMS),scripts/build/dist $(IMAGE_PROGRAMS))
	@scripts/release/images $(ONLY)

.PHONY: release
release: ## Test this version, publish it to REGISTRY=…, and sign it with COSIGN_KEY=…
	@$(NEED_PYTHON)
	@scripts/release/run

.PHONY: products
products:
	@echo $(PRODUCTS)

.PHONY: bench
bench: bench-binaries ## Compare the release binaries with their peers: Benchmarks/RESULTS.md; ONLY=http-kvs
	@Benchmarks/all $(ONLY)

.PHONY: bench-quick
bench-quick: bench-binaries ## Check in a few minutes that the benchmarks work: .build/bench-quick/RESULTS.md
	@Benchmarks/all --quick $(ONLY)

.PHONY: bench-binaries
bench-binaries: dependencies
	@scripts/build/dist $(PRODUCTS) admission-constant s3-constant exposition-parse provider-constant

.PHONY: dependencies
dependencies: ## Install the servers and clients that the tests use
	@$(PREPARE_TESTS) --all --no-build

.PHONY: clean
clean: ## Remove everything that was built or downloaded
	@rm -rf .build
