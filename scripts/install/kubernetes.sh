#!/usr/bin/env bash
# Installs the control plane of Kubernetes, kubectl and helm from conda-forge into .cache/kubernetes, for `npm run bench` and
# `npm run campaign -- chart`. With --promtool, it also unpacks that program from Debian: conda-forge's prometheus lacks it.
set -euo pipefail
cd "$(dirname "$0")/../.."

if ! command -v micromamba >/dev/null; then
  echo "micromamba is needed to install Kubernetes: install it, or set WALNUT_KUBERNETES_DIR to the folder of its programs" >&2
  exit 1
fi
micromamba create -y -q -p "$PWD/.cache/kubernetes" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4

if [ "${1-}" = --promtool ]; then
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  # Since Debian 13 it has a package of its own.
  package=$(apt-cache search --names-only '^promtool$' | cut -d ' ' -f 1)
  (cd "$scratch" && apt-get -qq download "${package:-prometheus}" && dpkg-deb --extract ./*.deb root)
  install "$scratch/root/usr/bin/promtool" .cache/kubernetes/bin/
fi
