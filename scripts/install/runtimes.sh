#!/bin/sh
# Installs Bun and Deno twice, for `npm run campaign -- installs --runtimes FOLDER`:
#
#   .cache/runtimes/bin           the oldest supported versions: Bun from its makers' npm package, Deno from conda-forge
#   .cache/newest-runtimes/bin    the newest, from their makers' npm packages for Linux x64; each run updates them
set -eu
cd "$(dirname "$0")/../.."

newest=.cache/newest-runtimes
mkdir -p "$newest/bin"
npm install --prefix "$newest" --ignore-scripts --no-audit --no-fund @oven/bun-linux-x64@latest @deno/linux-x64-glibc@latest
ln -sf ../node_modules/@oven/bun-linux-x64/bin/bun ../node_modules/@deno/linux-x64-glibc/deno "$newest/bin"

oldest=.cache/runtimes
if [ ! -x "$oldest/bin/deno" ]; then
  if ! command -v micromamba >/dev/null; then
    echo "micromamba is needed to install the older Deno: install it, or put Bun and Deno into the PATH" >&2
    exit 1
  fi
  micromamba create -y -q -p "$PWD/$oldest" -c conda-forge deno=2.8
fi
npm install --prefix "$oldest/bun" --ignore-scripts --no-audit --no-fund @oven/bun-linux-x64@1.4.5
ln -sf ../bun/node_modules/@oven/bun-linux-x64/bin/bun "$oldest/bin"
