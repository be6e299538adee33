# shellcheck shell=bash
# What a node needs so that the course and Swarm articles run as typed. Sourced by provision.sh.

readonly units=/etc/systemd/system sockets=(/run/tapmesh/{docker,tapmesh}.sock) ui_port=4781

add_conveniences() {
  install_docker_cli
  share_sockets
  alias_underlay
  [[ $name != "$first" ]] || write_ui_unit
  systemctl daemon-reload
  if [[ $name == "$first" ]]; then
    systemctl enable --quiet tapmesh-lab-ui
    systemctl restart tapmesh-lab-ui
  fi
  output=$("$here/scripts/lab.d/stand-ins" 2>&1) || say "note: this node has no stand-in images: $output"
}

install_docker_cli() {
  ! command -v docker >/dev/null || return 0
  if [[ ${TAPMESH_OFFLINE:-0} == 1 ]]; then
    say 'note: TAPMESH_OFFLINE=1, and the box lacks the docker CLI'
    return
  fi
  say 'installing the docker CLI'
  update_package_lists
  with_proxy "$here/scripts/lab.d/unpack-docker-cli" /usr/local/bin/docker ||
    die "could not install the docker CLI; check the machine's access to the Internet, or set TAPMESH_PROXY"
}

# Vagrant's user owns $here and has sudo already. Unlike DOCKER_HOST, a link also works with sudo and in scripts.
share_sockets() {
  local group
  group=$(id -g "$(stat -c %U "$here")")
  mkdir -p "$units/tapmesh.service.d" /etc/tmpfiles.d
  printf '[Service]\nExecStartPost=-/bin/chgrp %s %s\n' "$group" "${sockets[*]}" >"$units/tapmesh.service.d/lab.conf"
  chgrp -f "$group" "${sockets[@]}" || true
  if command -v dockerd >/dev/null; then
    rm -f /etc/tmpfiles.d/tapmesh-lab.conf
    say "note: this box has a Docker engine; to reach tapmesh instead, set DOCKER_HOST=unix://${sockets[0]}"
    return
  fi
  echo "L /run/docker.sock - - - - ${sockets[0]}" >/etc/tmpfiles.d/tapmesh-lab.conf
  ln -sfn "${sockets[0]}" /run/docker.sock
}

# The manual calls the underlay interface eth1. ip and tcpdump accept an alternative name.
alias_underlay() {
  local alias=(ip link property add dev "$device" altname eth1)
  [[ $device != eth1 ]] || return 0
  "${alias[@]}" 2>/dev/null || true
  if [[ $(ip link show dev "$device") == *'altname eth1'* ]]; then
    echo "ExecStartPost=-/bin/sh -c '${alias[*]} 2>/dev/null'" >>"$units/tapmesh.service.d/lab.conf"
    say "the underlay interface is $device, with the alternative name eth1"
  else
    say "note: this box names the underlay interface $device; the manual calls it eth1"
  fi
}

# The default port stays free for the user's own "tapmesh ui".
write_ui_unit() {
  [[ -s $here/ui-token ]] || (umask 077; tr -d - </proc/sys/kernel/random/uuid >"$here/ui-token")
  cat >"$units/tapmesh-lab-ui.service" <<UNIT
[Unit]
Description=tapmesh web UI of the Vagrant cluster
After=tapmesh.service

[Service]
ExecStart=/usr/bin/tapmesh ui --listen $address:$ui_port --token-file $here/ui-token
Restart=on-failure
RestartSec=10

[Install]
WantedBy=multi-user.target
UNIT
}
