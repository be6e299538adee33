#!/bin/bash
# manifest-image.sh DIRECTORY NODE MACHINE TREE: what packaging/kubernetes/Containerfile installs, from this machine's
# files. MACHINE is x64 or arm64.
set -euo pipefail
root=$1 node=$2 tree=$4
program=$root/usr/lib/tapmesh
PATH=/usr/sbin:/usr/bin:/sbin:/bin

chmod 755 "$root"
mkdir -p "$root"/{etc,run,tmp,var,usr/{bin,sbin,lib,lib64}} "$program"
ln -s usr/{bin,sbin,lib,lib64} "$root"
ln -s /run "$root/var/run"
"$node" --no-warnings "$tree/scripts/package.d/javascript.ts" "$program/dist" /var/cache/tapmesh
"$node" "$tree/scripts/package.d/modules.ts" "$tree/node_modules" "$program/node_modules" "$3"
cp -r "$tree/bin" "$tree/package.json" "$program"
install -D -m 644 -t "$program/lib" "$(ldd "$node" | grep -oP '/\S+/libatomic\S+')"
ln -s ../lib/tapmesh/bin/tapmesh "$root/usr/bin"

mapfile -t tools < <(type -P sh readlink rm test ip nft setpriv nice chrt taskset)
cp -L "${tools[@]}" "$root/usr/bin"
{ ldd "${tools[@]}" "$node"; find "$program" -name '*.node' -exec ldd {} + || true; } |
  grep -oP '\s\K/\S+' | sort -u | while read -r library; do install -D "$library" "$root$library"; done

# These plugins are static, but the loader runs them all the same.
plugins=$root/usr/lib/tapmesh-cni
mkdir "$plugins"
cp "$(dirname "$0")"/../../node_modules/.orchestrators/lib/cni/{loopback,portmap} "$plugins"
ldd "$(type -P sh)" | grep -oP '\s\K/\S+' | xargs cp -L -t "$plugins"
