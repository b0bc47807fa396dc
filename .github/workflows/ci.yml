# `checks` runs the parts of .ci/run, which installs what it needs. `installs` builds and uses the package as people do on their own machines.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    strategy:
      fail-fast: false
      matrix:
        part: [basic, compat, cluster, smoke, packages, simulation]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      # Debian 12 with the version of Node that ships. Real etcd comes from Debian's archive.
      image: node:24-bookworm
      # Tests create namespaces, mount file systems and trace processes. --init reaps the processes that outlive their parents.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # The folder belongs to the runner's user, and git rejects the repository of another user.
      - run: chown -R root:root .
      # .ci/run installs the S3 server of the tests with it.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/run ${{ matrix.part }}

  installs:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
        node: [20, 24, 26]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - run: npm ci --no-audit --no-fund
      # The package is built. This Node only installs and runs it.
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
      - run: npm run campaign installs npm pnpm yarn1 yarn4-pnp yarn4-node-modules
      - if: runner.os == 'Linux'
        uses: oven-sh/setup-bun@v2
        with:
          bun-version: 1.3.11
      - if: runner.os == 'Linux'
        uses: denoland/setup-deno@v2
        with:
          deno-version: 2.8.0
      - if: runner.os == 'Linux'
        run: npm run campaign installs bun deno
