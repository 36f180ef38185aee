name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: test
            command: .ci/run
          - name: test-all
            command: make --keep-going test-all docs docs-site
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: docker.io/library/swift:6.3.3-bookworm@sha256:898740786e43c4402fc1cc7ac51824dc675a14e1a3353b64e23c02ea7d85ed1d
      # Some tests need user namespaces, and some leave orphaned processes to PID 1.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install --yes make python3 python3-venv
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
          # `make test-all` builds the last release from the history.
          fetch-depth: 0
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: logs-${{ matrix.name }}
          path: .build/log
          include-hidden-files: true
