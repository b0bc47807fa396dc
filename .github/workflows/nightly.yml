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
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          fetch-depth: 0 # some steps build the last release
      - run: chown -R root:root .
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/run install
      - run: npm run nightly -- ${{ matrix.group }}
