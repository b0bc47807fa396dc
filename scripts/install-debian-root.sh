#!/bin/sh
# Makes a minimal Debian 12 system in a folder, for `npm run test:packages`. Needs root and debootstrap.
#
#   scripts/install-debian-root.sh [DIR]      DIR defaults to .cache/debian12
#
# The packages come from the Debian mirror configured in this machine's apt. etcd-server and etcd-client are downloaded
# but not installed, so that the tests can install them without a network. A complete folder is not changed.
set -eu

fail() {
  echo "install-debian-root: $*" >&2
  exit 1
}

target=${1:-$(cd "$(dirname "$0")/.." && pwd)/.cache/debian12}
[ ! -e "$target/.complete" ] || exit 0

[ "$(id -u)" -eq 0 ] || fail "debootstrap needs root: run this with sudo"
command -v debootstrap >/dev/null || fail "debootstrap is missing: run 'apt-get install debootstrap'"
mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 2>/dev/null | grep '/debian/*$' | head -n 1)
[ -n "$mirror" ] || fail "apt knows no Debian mirror (no address that ends in /debian among its sources)"

rm -rf --one-file-system "$target/root"
mkdir -p "$target"
# In a mount namespace, so that nothing stays mounted after a failure.
unshare --mount debootstrap --variant=minbase --arch=amd64 bookworm "$target/root" "$mirror" >"$target/log" ||
  fail "debootstrap failed: see $target/log"

in_root() { chroot "$target/root" apt-get -qq -y "$@"; }
in_root clean
in_root update --error-on=any || fail "cannot read the package lists from the mirror"
in_root install --download-only etcd-server etcd-client || fail "cannot download etcd-server and etcd-client"
: >"$target/.complete"
