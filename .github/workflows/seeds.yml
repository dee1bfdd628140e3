# Every night fresh seeds run, and each new kind of failure opens an issue. See docs/internals/debugging.md.
name: seeds
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
  issues: write
jobs:
  seeds:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: cargo build --release --locked --bin symbolon-sim
      - run: .ci/nightly --budget 30m -- target/release/symbolon-sim fuzz --world core
      - run: .ci/nightly --budget 30m -- target/release/symbolon-sim fuzz --world turmoil
  extending:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: .ci/extending
