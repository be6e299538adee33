#!/bin/sh
# Mounts what a plain command has of its own, in the mount namespace of its shim: task-mounts.sh FOLDER.
# FOLDER/mounts calls the functions below: mount-list.ts writes it. The first that fails ends all, for
# no task is to run with other files than it was given.
set -e

# Where the files of the host are meanwhile: a mount may hide the source of the next one.
host=/sys
# Where a mirror is put together.
stage=$1/mirror

open_host() { mount -n --rbind -- / "$host"; }
close_host() { umount -n -l -- "$host"; }

# It shows the devices of this network namespace.
mount_sysfs() { mount -n -t sysfs task /sys; }

# What is to be mounted upon, in a place that is the task's own.
make_folder() { mkdir -p -- "$1"; }
make_file() { [ -e "$1" ] || { mkdir -p -- "${1%/*}"; : >"$1"; }; }

# mirror DIRECTORY [OMITTED]: replace it by a tmpfs on which each of its entries is mounted. The task sees the same
# files, and mount points can be created there without changing the host.
mirror() {
  from=$host${1%/}
  mkdir -p -- "$stage"
  mount -n -t tmpfs -o "nosuid,nodev,$(stat -c mode=%a,uid=%u,gid=%g -- "$from")" tmpfs "$stage"
  for entry in "$from"/* "$from"/.[!.]* "$from"/..?*; do
    [ "$entry" != "$host$host" ] && [ "${entry##*/}" != "$2" ] || continue
    # An entry may be removed meanwhile, and a pattern without a match stays as it is.
    mirror_entry "$entry" "$stage/${entry##*/}" || [ ! -e "$entry" ] || exit 1
  done
  if [ "$1" != / ]; then
    mount -n --move -- "$stage" "$1"
    return
  fi
  mkdir -- "$stage$host"
  mount -n --move -- "$host" "$stage$host"
  # This also changes the root of the shim, and of whoever enters its mount namespace later.
  cd -- "$stage"
  PATH=$PATH:/usr/sbin:/sbin pivot_root . .
  umount -n -l .
  cd /
}

mirror_entry() {
  if [ -L "$1" ]; then
    cp -P -- "$1" "$2"
  elif [ -e "$1" ]; then
    if [ -d "$1" ]; then mkdir -- "$2"; else : >"$2"; fi && mount -n --rbind -- "$1" "$2"
  fi
}

# mount_bind SOURCE TARGET PROPAGATION [OPTIONS]
mount_bind() {
  mount -n --rbind -- "$host$1" "$2"
  mount -n "--make-$3" -- "$2"
  [ -z "$4" ] || mount -n -o "remount,bind,$4" -- "$2"
}

# mount_memory TARGET OPTIONS
mount_memory() { mount -n -t tmpfs -o "$2" -- tmpfs "$1"; }

# seal PATH OPEN…: what is mounted there and below can only be read, but for what lies in OPEN.
# Some of it others may hide, so in the end it is asked whether one could write.
seal() {
  top=$1
  shift
  points=$(cut -d ' ' -f 5 /proc/self/mountinfo)
  each_point remount "$@"
  each_point check "$@"
}

each_point() {
  step=$1
  shift
  while read -r point; do
    # Blanks and the like are written as \040.
    case $point in *\\*) point=$(printf '%b_' "$point"); point=${point%_} ;; esac
    is_below "$top" || continue
    for open; do ! is_below "$open" || continue 2; done
    "$step"
  done <<EOF
$points
EOF
}

is_below() { case ${point%/}/ in "${1%/}"/*) ;; *) return 1 ;; esac; }
remount() { mount -n -o remount,bind,ro -- "$point" 2>/dev/null || :; }
check() {
  # Sockets, FIFOs and devices stay writable on a read-only mount.
  [ -f "$point" ] || [ -d "$point" ] || return 0
  [ -w "$point" ] || return 0
  echo "tapmesh: cannot remount $point read-only" >&2
  exit 1
}

# shellcheck source=/dev/null
. "$1/mounts"
