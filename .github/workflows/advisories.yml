# Checks Cargo.lock against the RustSec database. This needs the network, so it is not part of .ci/run.
name: advisories
on:
  pull_request:
    paths: [Cargo.lock, deny.toml]
  schedule:
    - cron: "43 4 * * *"
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: micromamba create -y -p "$RUNNER_TEMP/tools" --override-channels -c conda-forge cargo-deny
      - run: rustup toolchain install
      - run: PATH="$RUNNER_TEMP/tools/bin:$PATH" make nightly PARTS=advisories
