# For scripts that unpack Debian's packages without installing them. The script that reads this file defines `fail`.

for tool in apt-get apt-cache dpkg-deb; do
  command -v "$tool" >/dev/null || fail "$tool is missing: this script needs Debian or one of its children"
done
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
[ -r "$keyring" ] || fail "$keyring is missing: run 'apt-get install debian-archive-keyring'"

# apt knows the mirror, also before it has read any list, as in a new container. The security archive does not contain complete suites.
mirror=$(apt-get indextargets --no-release-info --format '$(SITE)' 'Created-By: Packages' 2>/dev/null | grep '/debian/*$' | head -n 1)
[ -n "$mirror" ] || fail "apt knows no Debian mirror (no address that ends in /debian among its sources)"

# DIR SUITE [ARCHITECTURE]: until APT_CONFIG is unset, apt keeps its lists and cache in DIR, so it needs neither root nor the machine's state.
use_own_apt() {
  rm -rf "$1"
  mkdir -p "$1/lists/partial" "$1/cache/archives/partial"
  echo "deb [signed-by=$keyring] $mirror $2 main" >"$1/sources.list"
  : >"$1/status"
  cat >"$1/apt.conf" <<CONF
Dir::Etc::SourceList "$1/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::Etc::Preferences "/dev/null";
Dir::Etc::PreferencesParts "/dev/null";
Dir::State::Lists "$1/lists";
Dir::State::Status "$1/status";
Dir::Cache "$1/cache";
APT::Sandbox::User "$(id -un)";
Acquire::Languages "none";
Acquire::Retries "3";
CONF
  [ $# -lt 3 ] || echo "APT::Architecture \"$3\"; APT::Architectures { \"$3\"; };" >>"$1/apt.conf"
  export APT_CONFIG="$1/apt.conf"
  apt-get -qq update >&2 || fail "cannot read the package lists of $2 from the mirror that apt is set up with"
}
