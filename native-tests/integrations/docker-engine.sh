#!/bin/bash
# Docker's engine in a host of the lab, with all that is its own below /run/engine. It asks nobody outside for anything.
# "hold" keeps its mounts, so that containers outlive an engine; "start OPTIONS…" is the engine, inside of these.
set -euo pipefail
readonly home=/run/engine
export PATH=$2/usr/sbin:$2/usr/bin:$PATH

case $1 in
  hold)
    mkdir -p "$home"
    # runc takes the groups of version 2 where it finds them alone.
    mount --make-rprivate /sys
    while umount -R -l /sys/fs/cgroup 2>/dev/null; do :; done
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    echo "$$" >"$home/mounts.pid"
    exec sleep infinity
    ;;
  start)
    exec nsenter -t "$(<"$home/mounts.pid")" -m dockerd --data-root "$home/data" \
      --exec-root "$home/exec" --pidfile "$home/pid" -H "unix://$home/docker.sock" "${@:3}" >>"$home/log" 2>&1
    ;;
esac
