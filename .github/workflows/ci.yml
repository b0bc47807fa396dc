# `checks` runs .ci/run, which installs what it needs. `installs` builds and uses the package as people do on their own machines.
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
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      # Debian 12 with the version of Node that ships. Real etcd comes from Debian's archive.
      image: node:26-bookworm
      # Tests create namespaces, mount file systems and trace processes. --init reaps the processes that outlive their parents.
      options: --privileged --init
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      # The folder belongs to the runner's user, and git rejects the repository of another user.
      - run: chown -R root:root .
      # .ci/run installs the S3 server of the tests with it.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/run

  installs:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: 26
      - run: npm ci --no-audit --no-fund
      - run: npm run campaign installs npm pnpm yarn1 yarn4-pnp yarn4-node-modules
      - if: runner.os == 'Linux'
        uses: oven-sh/setup-bun@0c5077e51419868618aeaa5fe8019c62421857d6 # v2.2.0
        with:
          bun-version: 1.4.5
      - if: runner.os == 'Linux'
        uses: denoland/setup-deno@667a34cdef165d8d2b2e98dde39547c9daac7282 # v2.0.4
        with:
          deno-version: 2.8.0
      - if: runner.os == 'Linux'
        run: npm run campaign installs bun deno
      # The same with newer versions. The nightly run takes the newest.
      - if: runner.os == 'Linux'
        uses: oven-sh/setup-bun@0c5077e51419868618aeaa5fe8019c62421857d6 # v2.2.0
        with:
          bun-version: 1.5.0
      - if: runner.os == 'Linux'
        uses: denoland/setup-deno@667a34cdef165d8d2b2e98dde39547c9daac7282 # v2.0.4
        with:
          deno-version: 2.9.6
      - if: runner.os == 'Linux'
        run: npm run campaign installs bun deno
