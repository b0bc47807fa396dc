#!/bin/sh
# Runs the pods of the Helm chart, with a real control plane and a stand-in for the kubelet. Needs root.
#
#   scripts/test-pods.sh [operations] [mutual-tls] [adoption] [--lag SECONDS]
#
# The test runs in namespaces of its own. It has no way to the machine's network, its volumes are in memory, and its mounts
# and processes end with it.
set -eu
cd "$(dirname "$0")/.."

fail() {
  echo "test-pods: $*" >&2
  exit 1
}

[ "$(id -u)" -eq 0 ] || fail "namespaces and mounts need root: run this with sudo"
[ -e dist/release/SHA256SUMS ] || fail "there is no image: run 'npm run package'"
command -v ip >/dev/null || fail "ip is missing: run 'apt-get install iproute2'"

scratch=$(mktemp -d)
trap 'rmdir "$scratch"' EXIT
TMPDIR=$scratch unshare --net --mount --pid --fork --kill-child --mount-proc sh -ec '
  ip link set lo up
  mount -t tmpfs tmpfs "$TMPDIR"
  mkdir -p /run/netns
  mount -t tmpfs tmpfs /run/netns
  node --enable-source-maps dist/test/chart/pods/main.js "$@"' sh "$@"
