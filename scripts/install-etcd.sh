#!/bin/sh
# Unpacks real etcd (etcd, etcdctl, etcdutl) from Debian's packages into a folder. Nothing is installed on the machine.
#
#   scripts/install-etcd.sh [DIR] [SUITE ...]      DIR defaults to .cache/etcd, SUITE to trixie and sid
#
#   trixie     etcd 3.5.16      the older of the two versions that Walnut is compared with
#   sid        etcd 3.5.30, the version whose behaviour Walnut implements, from sid or forky. If neither has it any more, the newest 3.5
#              of sid, forky or trixie takes its place, and the tests say what they then leave out
#   bookworm   etcd 3.4.23
#
# The packages are downloaded from the Debian mirror configured in this machine's apt, and verified with Debian's keys.
# The programs are in DIR/SUITE/usr/bin, which is printed for each suite. A suite that is already installed
# is not changed.
set -eu

fail() {
  echo "install-etcd: $*" >&2
  exit 1
}

here=$(cd "$(dirname "$0")/.." && pwd)
target=${1:-$here/.cache/etcd}
[ $# -eq 0 ] || shift
[ $# -gt 0 ] || set -- trixie sid

. "$here/scripts/install/own-apt.sh"

mkdir -p "$target"
target=$(cd "$target" && pwd)

# PACKAGE: its newest version in the suite that apt is set up for.
version_of() { apt-cache madison "$1" | sed 's/ //g' | cut -d'|' -f2 | head -n 1; }

# Sets apt up for the suite with the best reference, and `origin` to that suite.
use_reference() {
  origin=
  for candidate in sid forky trixie; do
    use_own_apt "$own/$candidate" "$candidate"
    case $(version_of etcd-server) in
    3.5.30[-+]*) origin=$candidate && return ;;
    3.5.*) origin=${origin:-$candidate} ;;
    esac
  done
  [ -n "$origin" ] || fail "none of sid, forky and trixie has etcd 3.5"
  export APT_CONFIG="$own/$origin/apt.conf"
  echo "install-etcd: Debian no longer has etcd 3.5.30; $(version_of etcd-server) of $origin takes its place" >&2
}

unpack() {
  suite=$1
  want=$2
  home=$target/$suite
  if [ -x "$home/usr/bin/etcd" ] && [ -e "$home/.complete" ]; then
    echo "$home/usr/bin"
    return
  fi
  own=$target/.apt/$suite
  rm -rf "$home"
  mkdir -p "$home"
  origin=$suite
  if [ "$suite" = sid ]; then use_reference; else use_own_apt "$own" "$suite"; fi
  for package in etcd-server etcd-client; do
    version=$(version_of "$package")
    case $version in
    $want) ;;
    '') fail "$origin has no $package" ;;
    *) fail "$origin now has $package $version where the tests need $want: choose another suite, or teach the tests that version" ;;
    esac
    (cd "$own" && apt-get -qq download "$package=$version" >&2) || fail "cannot download $package $version of $origin"
    dpkg-deb -x "$own/${package}_"*.deb "$home" || fail "cannot unpack $package $version"
  done
  unset APT_CONFIG
  "$home/usr/bin/etcd" --version >&2 || fail "$home/usr/bin/etcd does not run on this machine"
  rm -rf "$own"
  : >"$home/.complete"
  echo "$home/usr/bin"
}

for suite in "$@"; do
  case $suite in
  bookworm) unpack "$suite" '3.4.*' ;;
  trixie | sid) unpack "$suite" '3.5.*' ;;
  *) fail "no suite '$suite': choose trixie, sid or bookworm" ;;
  esac
done
