# What a box is to a virtual machine: systemd, an SSH server and the user vagrant. provision.sh installs the rest.
ARG BASE=debian:12
FROM $BASE

RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      ca-certificates curl dbus iproute2 less netbase openssh-server procps sudo systemd systemd-sysv \
 && rm -rf /var/lib/apt/lists/* /etc/ssh/ssh_host_* /var/lib/dbus/machine-id \
 && : >/etc/machine-id

# The container is privileged, so these units would change the host's kernel, disks or terminals.
RUN systemctl mask console-getty.service getty.target getty@.service serial-getty@.service e2scrub_all.timer \
      e2scrub_reap.service fstrim.timer proc-sys-fs-binfmt_misc.automount systemd-binfmt.service systemd-logind.service \
      systemd-modules-load.service systemd-sysctl.service systemd-udevd.service systemd-udev-trigger.service

# The base image's policy would keep a package upgrade from restarting the daemon.
RUN rm -f /usr/sbin/policy-rc.d \
 && useradd --create-home --shell /bin/bash vagrant \
 && echo 'vagrant ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/vagrant

# After "poweroff", the container must exit with code 0, or the engine restarts it as after "reboot".
RUN mkdir /etc/systemd/system/systemd-poweroff.service.d \
 && printf '[Unit]\nSuccessAction=exit-force\n' >/etc/systemd/system/systemd-poweroff.service.d/exit.conf

# The checkout may have CRLF line endings.
COPY boot.sh /usr/local/sbin/
RUN sed -i 's/\r$//' /usr/local/sbin/boot.sh

# The writable layer of an overlay cannot be on the container's own overlay.
VOLUME /var/lib/tapmesh /var/lib/containers
ENV container=docker
STOPSIGNAL SIGRTMIN+3
CMD ["sh", "/usr/local/sbin/boot.sh"]
