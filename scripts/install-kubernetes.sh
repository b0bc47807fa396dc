#!/usr/bin/env bash
# Installs the control plane of Kubernetes, kubectl, helm and promtool from conda-forge into .cache/kubernetes, for `npm run bench` and
# `npm run test:chart`.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! command -v micromamba >/dev/null; then
  echo "micromamba is needed to install Kubernetes: install it, or set WALNUT_KUBERNETES_DIR to the folder of its programs" >&2
  exit 1
fi
micromamba create -y -q -p "$PWD/.cache/kubernetes" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 \
  kubernetes-helm=4 prometheus=2
