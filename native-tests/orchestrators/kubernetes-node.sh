#!/bin/bash
# kubernetes-node.sh KUBELET…: containerd and the kubelet of a lab host. Run it through own-cgroups.sh.
set -euo pipefail

# The kubelet insists on these settings of the whole machine. Plain files stand in for them.
mount --make-rprivate /proc
for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
  kernel/keys/root_max{keys=1000000,bytes=25000000}; do
  file=$(mktemp)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
# As under systemd, for volumes with mount propagation.
mount --make-rshared /

containerd --config /run/k8s/containerd.toml >/var/log/containerd.log 2>&1 &
until grep -qs 'containerd successfully booted' /var/log/containerd.log; do
  kill -0 $! || { cat /var/log/containerd.log; exit 1; }
  sleep 0.1
done
exec "$@"
