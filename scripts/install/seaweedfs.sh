#!/usr/bin/env bash
# Installs SeaweedFS, the S3 server of the backup's tests, from conda-forge into .cache/seaweedfs. Debian has no package of it.
set -euo pipefail
cd "$(dirname "$0")/../.."

[ ! -x "${WALNUT_WEED:-.cache/seaweedfs/bin/weed}" ] || exit 0
if ! command -v micromamba >/dev/null; then
  echo "micromamba is needed to install SeaweedFS: install it, or set WALNUT_WEED to the path of the program weed" >&2
  exit 1
fi
micromamba create -y -q -p "$PWD/.cache/seaweedfs" -c conda-forge seaweedfs
