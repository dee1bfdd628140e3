# Publishes a release for a version tag. See "Make a release" in CONTRIBUTING.md.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
env:
  IMAGE: ${{ vars.CONTAINER_REGISTRY }}/${{ github.repository }}
jobs:
  ci:
    uses: ./.github/workflows/ci.yml
  full-tests:
    uses: ./.github/workflows/full-tests.yml
  advisories:
    uses: ./.github/workflows/advisories.yml
  upgrade:
    uses: ./.github/workflows/e2e.yml
    with:
      suites: upgrade
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # The image's libc comes from the build system's package sources, which must be Debian 12's.
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: packages/release check "$GITHUB_REF_NAME" "$IMAGE"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: micromamba create -y -p "$RUNNER_TEMP/tools" --override-channels -c conda-forge kubernetes-helm
      - run: rustup toolchain install && rustup target add aarch64-unknown-linux-gnu
      - run: make packages
      - run: PATH="$RUNNER_TEMP/tools/bin:$PATH" packages/release assemble "$GITHUB_REF_NAME" "$IMAGE"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages
          path: |
            target/packages
            !target/packages/work
          if-no-files-found: error
  # The only job with write access. It compiles nothing, so no dependency's build script sees the token.
  publish:
    needs: [ci, full-tests, advisories, upgrade, build]
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: packages
          path: target/packages
      - run: |
          skopeo login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE%%/*}" <<< "$GH_TOKEN"
          packages/release publish "$GITHUB_REF_NAME" "$IMAGE"
        env:
          GH_TOKEN: ${{ github.token }}
