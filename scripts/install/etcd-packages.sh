#!/bin/sh
# Unpacks Go and the Go packages of etcd 3.5 from Debian 13 into a folder, for `npm run bench -- libraries`. Nothing is installed on the machine.
#
#   scripts/install/etcd-packages.sh [DIR]      DIR defaults to .cache/etcd-packages
#
# The packages are downloaded from the Debian mirror configured in this machine's apt, and verified with Debian's keys.
# A complete folder is not changed.
set -eu

fail() {
  echo "install-etcd-packages: $*" >&2
  exit 1
}

here=$(cd "$(dirname "$0")/../.." && pwd)
target=${1:-$here/.cache/etcd-packages}
[ ! -e "$target/.complete" ] || exit 0

. "$here/scripts/install/own-apt.sh"

mkdir -p "$target"
target=$(cd "$target" && pwd)
own=$target/.apt
use_own_apt "$own" trixie
apt-get -qq -y install --download-only --no-install-recommends golang-go golang-etcd-server-dev >&2 ||
  fail "cannot download the packages"
for package in "$own"/cache/archives/golang-*.deb; do
  dpkg-deb -x "$package" "$target" || fail "cannot unpack $package"
done
rm -rf "$own"
: >"$target/.complete"
