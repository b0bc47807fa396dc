#!/bin/sh
# Puts the programs of `npm run campaign -- applications` into .cache/applications. Nothing is installed on the machine.
#
#   conda     Vault, Traefik, CoreDNS and the newest PostgreSQL, from conda-forge
#   bookworm  Debian 12's Patroni, tooz and HAProxy, with their libraries
#   sid       the newest Patroni and tooz, which run with Debian 12's libraries
#
# The machine must be Debian 12 with the packages python3 and postgresql. A complete folder is not changed.
set -eu

fail() {
  echo "install-applications: $*" >&2
  exit 1
}

here=$(cd "$(dirname "$0")/../.." && pwd)
target=$here/.cache/applications
. "$here/scripts/install/own-apt.sh"
command -v micromamba >/dev/null || fail "micromamba is needed for the programs from conda-forge"

# SUITE PACKAGE...: unpacks those packages, and in bookworm the libraries that they depend on.
unpack() {
  suite=$1
  shift
  [ ! -e "$target/$suite/.complete" ] || return 0
  own=$target/.apt
  use_own_apt "$own" "$suite"
  [ "$suite" = sid ] || set -- "$@" $(apt-get -s --no-install-recommends install "$@" | awk '/^Inst (python3-|lib)/ { print $2 }')
  (cd "$own" && apt-get -qq download "$@") || fail "cannot download the packages of $suite"
  unset APT_CONFIG
  for file in "$own"/*.deb; do dpkg-deb -x "$file" "$target/$suite"; done
  rm -rf "$own"
  # PostgreSQL's user cannot write here, so Patroni would compile its modules at each start.
  /usr/bin/python3 -W ignore -m compileall -qq "$target/$suite/usr/lib/python3"
  : >"$target/$suite/.complete"
}

unpack bookworm patroni python3-etcd python3-etcd3 python3-tooz python3-etcd3gw haproxy
# Debian 12's Patroni cannot close its watch at a silent member if the machine happens to have python3-openssl, so that is hidden.
echo 'raise ImportError' >"$target/bookworm/usr/lib/python3/dist-packages/OpenSSL.py"
unpack sid patroni python3-tooz python3-etcd3gw
[ -x "$target/conda/bin/vault" ] || micromamba create -y -q -p "$target/conda" -c conda-forge vault traefik coredns postgresql
"$here/scripts/install/seaweedfs.sh"
