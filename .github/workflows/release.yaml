# See "Releasing" in CONTRIBUTING.md.
name: Release
on:
  push:
    tags: [v*]
permissions:
  contents: read
env:
  GIT_TAG: ${{ github.ref_name }}
  REGISTRY: ghcr.io/${{ github.repository }}
  # GitHub links an image to the repository that its label names.
  SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}
jobs:
  check:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: scripts/release check

  test:
    needs: check
    uses: ./.github/workflows/ci.yaml

  build:
    needs: test
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container: swift:6.3-bookworm
    permissions:
      contents: read
      packages: write
    steps:
      - run: apt-get update && apt-get install --yes make python3 python3-venv
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Dependencies are compiled before the registry's token is on disk.
      - run: make build && scripts/install crane
      - run: .build/tools/crane auth login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        shell: bash
        env:
          TOKEN: ${{ github.token }}
      - run: PROGRAMS=.build/dist scripts/release build
      - uses: actions/upload-artifact@v4
        with:
          name: binaries-${{ runner.arch }}
          path: .build/artifacts
          include-hidden-files: true

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: binaries-*
          merge-multiple: true
          path: .build/artifacts
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: scripts/release combine
      - run: >-
          gh release create "$GIT_TAG" .build/artifacts/* --verify-tag --notes-file .build/release-notes.md
          --prerelease=${{ contains(github.ref_name, '-') }}
        env:
          GH_TOKEN: ${{ github.token }}
