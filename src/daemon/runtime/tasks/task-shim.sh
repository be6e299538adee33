#!/bin/sh
# Runs one task inside its namespaces: task-shim.sh HOSTNAME DIRECTORY CGROUP DETACHED PATH COMMAND…
# It stays as the parent, so that the exit code is kept also when no daemon is there to see it.
# COMMAND applies the task's environment after it has dropped privileges. The daemon of an earlier release, during a
# package upgrade, still starts the shim with that environment and passes the task's PATH, so the shim sets no variable.

# If the log copier is killed, the task gets no SIGPIPE, and the daemon finds the pipes here for the next one.
[ ! -p /proc/self/fd/1 ] || exec 6< /proc/self/fd/1 7< /proc/self/fd/2
# The shim starts in its cgroup. Only the daemon of an earlier release, during a package upgrade, passes CGROUP.
[ -z "$3" ] || echo $$ > "$3/cgroup.procs" || exit 125
echo "$1" > /proc/sys/kernel/hostname
# The names of all network namespaces are mounts. If tasks kept their copies, each new name would be mounted once more
# for every running task.
[ -z "$4" ] || umount -n -l -c -- "$4" 2>/dev/null
if [ -d "$2/secrets" ]; then
  # Secrets come by descriptor 5, into memory that is in this mount namespace alone. It is not swapped
  # out where the kernel can do that (Linux 6.4).
  { mount -n -t tmpfs -o mode=700,nosuid,nodev,noexec,size=64m,nr_inodes=8k,noswap tmpfs "$2/secrets" 2>/dev/null ||
    mount -n -t tmpfs -o mode=700,nosuid,nodev,noexec,size=64m,nr_inodes=8k tmpfs "$2/secrets"; } &&
    env -u TAR_OPTIONS tar -xmpf - -C "$2/secrets" <&5 3>&- &&
    { [ ! -s "$2/secrets.fstab" ] || mount -n -a -T "$2/secrets.fstab"; } ||
    { echo 'tapmesh: cannot unpack the secrets of this task' >&2; echo 125 1<> "$2/status"; exit 125; }
  exec 5<&-
fi
if [ -e "$2/mounts" ]; then
  # What the task mounts may hide the file for the exit code, or make it read-only: it is held by a
  # mount that nobody else has.
  mount -n --bind -- "$2/status" "$2/status"
  exec 4<> "$2/status"
  umount -n -l -- "$2/status"
  /bin/sh "${0%/*}/task-mounts.sh" "$2" 3>&- 4>&- || { echo 125 >&4; exit 125; }
else
  exec 4<> "$2/status"
  # Without its layer a task in an image has no files at all; mount(8) has said why.
  mount -a -T "$2/fstab" || ! grep -q '^overlay ' "$2/fstab" || { echo 125 >&4; exit 125; }
fi
# What the daemon was given is not for tasks: they begin as services of systemd do.
echo 0 > /proc/self/oom_score_adj
umask 022
ulimit -S -n 1024
ulimit -H -n 524288 2>/dev/null
# Signals for the group reach the command by themselves. The shim must outlive every one that can be caught.
trap : 1 2 3 4 5 6 7 8 10 11 12 13 14 15 16 24 25 26 27 29 30 31 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 \
  50 51 52 53 54 55 56 57 58 59 60 61 62 63 64
# In a subshell, so that exec finds a program and nothing that the shell itself can do. Descriptor 3 tells the daemon
# that the shim lives, so nobody else may hold it. Anything written to it reports that the task is set up.
# Descriptor 8 is the listening Docker API socket, if the task has one; the shim holds it for the next daemon.
if [ -e "$2/config.json" ]; then
  # crun writes the PID file when the container can be entered.
  (PATH=$5 && set -- "$@" "--pid-file=/proc/$$/fd/3" "${2##*/}" && shift 5 && exec "$@") 3>&- 4>&- 6<&- 7<&- 8<&-
else
  (PATH=$5 && shift 5 && echo >&3 && exec 3>&- && exec "$@") 4>&- 6<&- 7<&- 8<&-
fi
set -- "$?"
# The file is there, with room for three digits: it takes them also when the disk is full.
echo "$1" >&4
exit "$1"
