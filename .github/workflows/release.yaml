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
  OUTPUT: .build/publish
  # GitHub links an image to the repository that its label names.
  SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}
jobs:
  check:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: scripts/release/run check

  test:
    needs: check
    uses: ./.github/workflows/ci.yaml

  # This job runs the code of dependencies and test tools, so it can neither publish nor sign.
  build:
    needs: check
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    container:
      image: docker.io/library/swift:6.3.3-bookworm@sha256:898740786e43c4402fc1cc7ac51824dc675a14e1a3353b64e23c02ea7d85ed1d
      # As in ci.yaml.
      options: --privileged --init
    steps:
      # The upgrade is for the static libraries, as in the Dockerfile.
      - run: apt-get update && apt-get upgrade --yes && apt-get install --yes make python3 python3-venv
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
          # `make test-dist` builds the last release from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: make test-dist
      # With PROGRAMS, nothing is compiled again.
      - run: PROGRAMS=.build/dist scripts/release/run build
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: release-${{ runner.arch }}
          path: ${{ env.OUTPUT }}
          include-hidden-files: true

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      # cosign signs with the identity of this workflow.
      id-token: write
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: release-*
          merge-multiple: true
          path: ${{ env.OUTPUT }}
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: scripts/release/run publish
      # As in docs/how-to/verify.md.
      - run: >-
          .build/tools/cosign verify-blob --certificate-oidc-issuer https://token.actions.githubusercontent.com
          --certificate-identity "$SOURCE_URL/.github/workflows/release.yaml@refs/tags/$GIT_TAG"
          --bundle "$OUTPUT/files/SHA256SUMS.sigstore.json" "$OUTPUT/files/SHA256SUMS"
      - run: >-
          gh release create "$GIT_TAG" "$OUTPUT"/files/* --verify-tag --notes-file "$OUTPUT/notes.md"
          --prerelease=${{ contains(github.ref_name, '-') }}
        env:
          GH_TOKEN: ${{ github.token }}
