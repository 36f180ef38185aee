# `make docs-site` copies the pages to `docs_dir`, with the repository's layout, and builds this site.
site_name: Hippocampus
docs_dir: .build/site-sources
site_dir: .build/site
strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
plugins:
  - search:
      # Also split at underscores and quotes, so that a pasted message or metric finds its entry.
      separator: '[\s\-_,:!=\[\]()"`/]+|\.(?!\d)'
markdown_extensions:
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format }
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
nav:
  - Home: README.md
  - Contents: docs/README.md
  - docs/guide.md
  - docs/glossary.md
  - The hooks:
      - cluster/applications/exactly-one-pod-hook/README.md
      - cluster/applications/at-least-semaphore-pod-hook/README.md
      - Demo/README.md
      - docs/concepts/alternatives.md
      - docs/tutorials/cronjob.md
      - docs/tutorials/migration.md
      - docs/tutorials/hot-standby.md
      - docs/tutorials/stateful-set.md
      - docs/tutorials/licences.md
      - docs/how-to/adopt.md
      - docs/how-to/launchers.md
      - docs/how-to/private-images.md
      - docs/how-to/namespace-policies.md
      - docs/how-to/install.md
      - cluster/charts/hippocampus/README.md
      - docs/how-to/gitops.md
      - docs/how-to/managed-clusters.md
      - docs/how-to/stores.md
      - docs/how-to/inspect.md
      - docs/how-to/turn-off.md
      - docs/how-to/upgrade.md
      - docs/how-to/control-plane.md
      - docs/how-to/certificates.md
      - docs/how-to/stolen-token.md
      - docs/concepts/guarantees.md
      - docs/concepts/fencing.md
      - docs/concepts/rollouts.md
      - docs/concepts/queue.md
      - docs/concepts/failover.md
      - docs/concepts/other-injectors.md
  - The other programs:
      - cluster/applications/cortex-api/README.md
      - docs/tutorials/local-budget.md
      - docs/tutorials/coding-client.md
      - docs/tutorials/chat-front-end.md
      - docs/how-to/llm-providers.md
      - docs/how-to/llm-budgets.md
      - docs/how-to/llm-sign-in.md
      - docs/how-to/llm-personal-keys.md
      - docs/how-to/llm-agents.md
      - docs/how-to/vault.md
      - cluster/applications/http-kvs/README.md
      - docs/tutorials/build-cache.md
      - docs/how-to/http-kvs.md
      - cluster/applications/redis-proxy/README.md
      - docs/how-to/redis-proxy.md
      - cluster/applications/chrome-devtools-protocol-server/README.md
      - docs/how-to/chrome-devtools-protocol-server.md
      - cluster/applications/exporter-merger/README.md
  - For all programs:
      - cluster/manifests/README.md
      - docs/how-to/monitoring.md
      - docs/how-to/redis.md
      - docs/how-to/verify.md
      - docs/how-to/migrate.md
      - docs/concepts/security.md
  - docs/troubleshooting.md
  - Reference:
      - docs/reference/README.md
      - docs/reference/exactly-one-pod-hook.md
      - docs/reference/at-least-semaphore-pod-hook.md
      - docs/reference/http-kvs.md
      - docs/reference/cortex-api.md
      - docs/reference/redis-proxy.md
      - docs/reference/exporter-merger.md
      - docs/reference/chrome-devtools-protocol-server.md
      - docs/reference/network.md
      - docs/reference/rights.md
  - Design:
      - docs/design/architecture.md
      - docs/design/leases.md
      - docs/design/witness.md
      - docs/design/controller.md
      - docs/design/disks.md
      - docs/design/simulation.md
      - docs/findings/README.md
  - Benchmarks:
      - Benchmarks/RESULTS.md
      - Benchmarks/CLUSTER.md
      - Benchmarks/PROFILES.md
      - Benchmarks/SIMULATION.md
  - Project:
      - CONTRIBUTING.md
      - Tests/Hooks/Samples/README.md
      - CHANGELOG.md
      - SECURITY.md
