#!/bin/sh
# Installs Bun and Deno from conda-forge into .cache/runtimes, for `npm run campaign -- installs --runtimes .cache/runtimes/bin`.
set -eu
cd "$(dirname "$0")/.."

[ ! -x .cache/runtimes/bin/deno ] || exit 0
if ! command -v micromamba >/dev/null; then
  echo "micromamba is needed to install Bun and Deno: install it, or put both programs into the PATH" >&2
  exit 1
fi
micromamba create -y -q -p "$PWD/.cache/runtimes" -c conda-forge bun=1.3 deno=2
