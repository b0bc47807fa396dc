#!/usr/bin/env bash
# Installs MinIO, Garage and rclone, the other S3 servers of `npm run campaign -- backup --store`, from conda-forge into .cache/stores.
set -euo pipefail
cd "$(dirname "$0")/../.."

bin=.cache/stores/bin
[[ ! -x $bin/minio || ! -x $bin/garage || ! -x $bin/rclone ]] || exit 0
if ! command -v micromamba >/dev/null; then
  echo "micromamba is needed to install MinIO, Garage and rclone: install it, or put the programs into $bin" >&2
  exit 1
fi
micromamba create -y -q -p "$PWD/.cache/stores" -c conda-forge minio-server garage rclone
