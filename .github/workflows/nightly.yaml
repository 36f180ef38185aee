# Searches with new random input, which `make test` only replays. A failed simulation prints its seed.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  search:
    strategy:
      fail-fast: false
      matrix:
        goal: [simulate DURATION=7200, fuzz, model, queue-histories]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: docker.io/library/swift:6.3.3-bookworm@sha256:898740786e43c4402fc1cc7ac51824dc675a14e1a3353b64e23c02ea7d85ed1d
      # As in ci.yaml.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install --yes make python3 python3-venv
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: make ${{ matrix.goal }}
      # The inputs that made a fuzz target fail.
      - if: failure() && matrix.goal == 'fuzz'
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: fuzz
          path: .build/fuzz
          include-hidden-files: true
