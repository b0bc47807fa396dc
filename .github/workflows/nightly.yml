# Runs the checks that are too long for CI, with fresh seeds (docs/internals/testing.md).
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        # The group cgroup-v1 needs another machine: these runners have only version 2 of control groups.
        group: [simulation, campaigns, clusters, stores, benchmarks, canaries]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # ci.yml explains the container and the first steps.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
          fetch-depth: 0 # some steps build the last release
      - run: chown -R root:root .
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/run install
      - run: npm run nightly -- ${{ matrix.group }}

  # The bundled packages are development dependencies, so those are audited too.
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - run: npm audit --package-lock-only --audit-level=moderate
      - run: npm audit --package-lock-only --audit-level=moderate --prefix toolchain
