#!/bin/sh
# Boots the systemd of a root file system as the first process of new namespaces: boot-host.sh ROOT
# NAME ADDRESS. It ends with this process, and everything with it. ADDRESS is that of its eth1.
set -eu
exec unshare --pid --mount --net --uts --ipc --cgroup --propagation private --fork --kill-child \
  sh -euc '
    root=$1 name=$2 address=$3
    mount --bind "$root" "$root"
    mount -t proc proc "$root/proc"
    mount -t sysfs sysfs "$root/sys"
    mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
    mount -t tmpfs run "$root/run"
    mount -t tmpfs tmp "$root/tmp"
    mount -t tmpfs -o mode=755 dev "$root/dev"
    mkdir "$root/dev/net" "$root/dev/pts" "$root/dev/shm"
    for device in null zero full random urandom tty net/tun; do
      touch "$root/dev/$device"
      mount --bind "/dev/$device" "$root/dev/$device"
    done
    mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
    ln -s pts/ptmx "$root/dev/ptmx"
    # Timers such as apt-daily create files and take the lock of dpkg, depending on the time of day.
    ln -sf /dev/null "$root/etc/systemd/system/timers.target"
    ip link set dev lo up
    ip link add name eth1 type veth peer name wire1
    ip link set dev wire1 up
    ip link set dev eth1 up
    ip address add "$address/24" dev eth1
    hostname "$name"
    cd "$root"
    pivot_root . mnt
    umount -l /mnt
    exec env -i container=tapmesh-test PATH=/usr/sbin:/usr/bin:/sbin:/bin \
      /lib/systemd/systemd --log-target=console --show-status=1
  ' sh "$1" "$2" "$3" 3>&-
