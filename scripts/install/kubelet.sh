#!/bin/sh
# Puts what the kubelet needs to run pods into .cache/kubelet, for `npm run campaign -- pods`: containerd, runc, catatonit and the
# network plugins from Debian 12, and CoreDNS from conda-forge. The kubelet itself comes with scripts/install/kubernetes.sh.
# Debian's packages are only unpacked, because installing containerd would start it as a service of the machine.
set -eu
cd "$(dirname "$0")/../.."

fail() {
  echo "install-kubelet: $*" >&2
  exit 1
}

target=$PWD/.cache/kubelet
[ ! -e "$target/.complete" ] || exit 0
command -v micromamba >/dev/null || fail "micromamba is needed to install CoreDNS: install it"
. scripts/install/own-apt.sh

rm -rf "$target"
use_own_apt "$target/apt" bookworm
(cd "$target/apt" && apt-get -qq download containerd runc catatonit containernetworking-plugins) || fail "cannot download Debian's packages"
for package in "$target"/apt/*.deb; do dpkg-deb --extract "$package" "$target"; done
rm -rf "$target/apt"
micromamba create -y -q -p "$target/coredns" -c conda-forge coredns
: >"$target/.complete"
