# Runs what `.ci/run` only samples or lints, every night and before a release. See docs/internals/testing.md.
name: full-tests
on:
  schedule:
    - cron: "47 1 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [tests, features]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # `make deps` installs the LDAP and Kerberos servers only as root, and one test creates namespaces.
    container:
      image: rust:1-bookworm
      options: --init --privileged
    env:
      SYMBOLON_FORBID_SKIPS: "1"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup toolchain install
      - run: make nightly PARTS=${{ matrix.part }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ !cancelled() }}
        with:
          name: ${{ matrix.part }}
          path: target/nightly
