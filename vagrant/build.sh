#!/usr/bin/env bash
# Builds /tapmesh/built/tapmesh_*.deb from /tapmesh/source.tar.gz, as root on the first machine.
set -euo pipefail

readonly here=${TAPMESH_LAB:-/tapmesh}
readonly tree=$here/source swap=$here/swap

[[ -z ${TAPMESH_PROXY-} ]] || export http_proxy=$TAPMESH_PROXY https_proxy=$TAPMESH_PROXY
[[ -z ${TAPMESH_NPM_REGISTRY-} ]] || export npm_config_registry=$TAPMESH_NPM_REGISTRY

# npm needs more memory than a virtual machine has. In a container, the swap file would be the host's.
add_swap() {
  ! systemd-detect-virt --quiet --container || return 0
  trap remove_swap EXIT
  remove_swap
  install -m 600 /dev/null "$swap"
  { fallocate -l 1G "$swap" && mkswap "$swap" >/dev/null && swapon "$swap"; } ||
    echo 'build: cannot add a swap file; if the build runs out of memory, set TAPMESH_MEMORY=2048'
}

remove_swap() {
  swapoff "$swap" 2>/dev/null || true
  rm -f "$swap"
}

# node_modules stays for the next build.
mkdir -p "$tree"
find "$tree" -mindepth 1 -maxdepth 1 ! -name node_modules -exec rm -rf {} +
tar -C "$tree" -xmzf "$here/source.tar.gz"
rm -rf "$here/source.tar.gz" "$here/built"
add_swap
"$tree/scripts/setup" --build
echo 'build: assembling the package'
"$tree/scripts/package" deb --quick --out "$here/built"
chmod -R a+rX "$here/built"
