#!/bin/sh
# Tests the packages in dist/release, as their users would run them. Needs root.
#
#   scripts/test/packages.sh NAME ...      NAME is a file of test/packaging/system: executable, debian, image, secure-cluster or arm64
#
# The tests run in namespaces of their own. They have no network but loopback, their files are in memory, and their
# mounts and processes end with them.
set -eu
cd "$(dirname "$0")/../.."

fail() {
  echo "test-packages: $*" >&2
  exit 1
}

[ $# -gt 0 ] || fail "name the tests to run: executable, debian, image, secure-cluster, arm64"
[ "$(id -u)" -eq 0 ] || fail "chroot and mount need root: run this with sudo"
[ -e dist/release/SHA256SUMS ] || fail "there are no packages: run 'npm run package'"
command -v ip >/dev/null || fail "ip is missing: run 'apt-get install iproute2'"

files=
for name in "$@"; do files="$files test/packaging/system/$name.ts"; done
scratch=$(mktemp -d)
trap 'rmdir "$scratch"' EXIT
TMPDIR=$scratch unshare --net --mount --pid --fork --kill-child --mount-proc sh -ec "
  ip link set lo up
  mount -t tmpfs tmpfs \"\$TMPDIR\"
  node --test --test-concurrency=1 --test-timeout=600000 --test-reporter=spec $files"
