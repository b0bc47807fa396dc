#!/bin/sh
# Makes minimal systems of Debian 12 and 13, for `npm run test:packages`. Needs root and debootstrap.
#
#   scripts/install/debian-root.sh [DIR [SUITE]]      by default bookworm in .cache/debian12, and trixie in .cache/debian13
#
# The packages come from the Debian mirror configured in this machine's apt. etcd-server, etcd-client and libatomic1 are downloaded
# but not installed, so that the tests can install them without a network. A complete folder is not changed.
set -eu

fail() {
  echo "install-debian-root: $*" >&2
  exit 1
}

if [ $# -eq 0 ]; then
  cache=$(cd "$(dirname "$0")/../.." && pwd)/.cache
  "$0" "$cache/debian12" bookworm
  exec "$0" "$cache/debian13" trixie
fi
target=$1
[ ! -e "$target/.complete" ] || exit 0

[ "$(id -u)" -eq 0 ] || fail "debootstrap needs root: run this with sudo"
command -v debootstrap >/dev/null || fail "debootstrap is missing: run 'apt-get install debootstrap'"
mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 2>/dev/null | grep '/debian/*$' | head -n 1)
[ -n "$mirror" ] || fail "apt knows no Debian mirror (no address that ends in /debian among its sources)"

rm -rf --one-file-system "$target/root"
mkdir -p "$target"
# In a mount namespace, so that nothing stays mounted after a failure.
unshare --mount debootstrap --variant=minbase --arch=amd64 "${2:-bookworm}" "$target/root" "$mirror" >"$target/log" ||
  fail "debootstrap failed: see $target/log"

in_root() { chroot "$target/root" apt-get -qq -y "$@"; }
in_root clean
in_root update --error-on=any || fail "cannot read the package lists from the mirror"
in_root install --download-only etcd-server etcd-client libatomic1 || fail "cannot download the packages"
: >"$target/.complete"
