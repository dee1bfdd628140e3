# Runs each end-to-end suite of the Makefile's SUITES in its own job. See docs/internals/testing.md.
name: e2e
on:
  schedule:
    - cron: "29 1 * * *"
  workflow_call:
    inputs:
      suites:
        type: string
        required: true
  workflow_dispatch:
    inputs:
      suites:
        description: Suite names, separated by spaces. Leave empty to run all.
        type: string
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: list
        run: |
          all=$(.ci/e2e --list)
          jq -nr --arg names "${SELECTED:-$all}" '"suites=\([$names | scan("\\S+")])"' >> "$GITHUB_OUTPUT"
        env:
          SELECTED: ${{ inputs.suites }}
  suite:
    name: ${{ matrix.suite }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    # Suites install Debian packages, mount file systems and create namespaces. `docker` runs on the host instead.
    container:
      image: ${{ matrix.suite != 'docker' && 'rust:1-bookworm' || '' }}
      options: --init --privileged --shm-size 1g
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # `upgrade` builds an earlier release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: make nightly PARTS="e2e-$SUITE"
        env:
          SUITE: ${{ matrix.suite }}
          SYMBOLON_INSTALL_TOOLS: "1"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ !cancelled() }}
        with:
          name: e2e-${{ matrix.suite }}
          path: target/nightly
