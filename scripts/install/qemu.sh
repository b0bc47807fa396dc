#!/bin/sh
# Unpacks QEMU's user mode for x64 from Debian 13 into .cache/qemu, for the campaign `bad-hosts`. Nothing is installed on the machine.
#
# Debian 12 has QEMU 7, which shows a program the real /proc/self/smaps. Newer versions imitate it. The program is linked statically.
set -eu
cd "$(dirname "$0")/../.."

fail() {
  echo "install-qemu: $*" >&2
  exit 1
}

target=$PWD/.cache/qemu
[ ! -e "$target/.complete" ] || exit 0

. scripts/install/own-apt.sh
use_own_apt "$target/apt" trixie
cd "$target/apt"
apt-get -qq download qemu-user || fail "cannot download qemu-user of trixie"
dpkg-deb --fsys-tarfile qemu-user_*.deb | tar -x -C .. ./usr/bin/qemu-x86_64 || fail "cannot unpack qemu-user"
cd ..
rm -rf apt
usr/bin/qemu-x86_64 --version >&2 || fail "$target/usr/bin/qemu-x86_64 does not run on this machine"
: >.complete
