#!/bin/bash
# own-cgroups.sh NAME CMD…: runs a command of a lab host in its own cgroup and mount namespaces. It sees only cgroup v2,
# rooted at the group NAME below the host's, so every group that it creates is removed with the lab.
set -euo pipefail

if [[ $1 != --inside ]]; then
  group=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)/$1
  mkdir -p "$group"
  echo "$$" >"$group/cgroup.procs"
  exec unshare --mount --cgroup --propagation unchanged "$0" --inside "${@:2}"
fi

# Programs search the mount table for cgroups, so the machine's must be unmounted, also where they are covered.
while mountpoint -q /sys; do mount --make-rprivate /sys; umount -l /sys; done
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
# A group with processes cannot pass controllers on to its children.
mkdir -p /sys/fs/cgroup/main
echo "$$" >/sys/fs/cgroup/main/cgroup.procs
exec "${@:2}"
