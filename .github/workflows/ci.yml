# Runs .ci/run, which installs what it needs and contains all checks.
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
      # Debian 12 with the oldest Node that Walnut supports. Real etcd comes from Debian's archive.
      image: node:20-bookworm
      # Tests create namespaces, mount file systems and trace processes. --init reaps the processes that outlive their parents.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # The folder belongs to the runner's user, and git rejects the repository of another user.
      - run: chown -R root:root .
      - run: .ci/run
