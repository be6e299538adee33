#!/bin/sh
# The first process of a node's container. It supplies what a virtual machine has at boot, and then starts systemd.
set -eu

# systemd leaves this to the container's engine. Network namespaces and volumes need it.
mount --make-rshared /

# At its start, systemd would raise the host's limits on open files.
mount --bind -o ro /proc/sys/fs /proc/sys/fs

# The daemon recognizes a reboot by this ID, but the kernel's own outlasts the container.
cat /proc/sys/kernel/random/uuid >/run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id

[ -s /etc/machine-id ] || tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
ssh-keygen -A
keys=/home/vagrant/.ssh/authorized_keys
if [ ! -s $keys ]; then
  install -d -m 700 -o vagrant -g vagrant "${keys%/*}"
  echo "$AUTHORIZED_KEY" >$keys
  chown vagrant: $keys
fi

exec /sbin/init
