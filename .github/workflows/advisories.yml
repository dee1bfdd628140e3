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
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: micromamba create -y -p "$RUNNER_TEMP/tools" --override-channels -c conda-forge cargo-deny
      - run: rustup toolchain install
      - run: '"$RUNNER_TEMP/tools/bin/cargo-deny" --locked check advisories'
