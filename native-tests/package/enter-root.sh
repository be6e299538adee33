#!/bin/sh
# enter-root.sh ROOT COMMAND…: runs a command as the first process of a container whose file system is ROOT. It shares
# the machine's network, and reaches package registries as the machine does: same npm registry, proxies and CAs.
set -eu
root=$1
shift
if [ $$ != 1 ]; then
  exec unshare --mount --propagation private --pid --kill-child sh "$0" "$root" "$@"
fi

registry=$(npm config get registry)
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /sys "$root/sys"
mount --rbind /dev "$root/dev"
mount -t tmpfs -o mode=755 run "$root/run"
cat /etc/ssl/certs/ca-certificates.crt ${NODE_EXTRA_CA_CERTS:+"$NODE_EXTRA_CA_CERTS"} >"$root/run/machine-ca.crt"
cat /etc/resolv.conf >"$root/etc/resolv.conf"
cat /etc/hosts >"$root/etc/hosts"
apt-config dump | grep -iE '^Acquire::https?::Proxy' >"$root/etc/apt/apt.conf.d/99machine-proxy" || true

cd "$root"
pivot_root . mnt
umount --lazy /mnt
exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root NODE_EXTRA_CA_CERTS=/run/machine-ca.crt \
  npm_config_registry="$registry" ${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} \
  ${no_proxy:+"no_proxy=$no_proxy"} "$@"
