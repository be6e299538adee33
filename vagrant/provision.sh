#!/usr/bin/env bash
# Makes this machine a node, as root: provision.sh NAME. It installs the package that the provisioner uploaded and starts
# the daemon. The first node of vagrant/nodes creates the cluster and its floating address, and the others join it with
# the uploaded token. On a node that is in the cluster, it installs only what is missing or has changed.
set -euo pipefail

readonly name=${1-} here=${TAPMESH_LAB:-/tapmesh}
readonly nodes=$here/vagrant/nodes packages=$here/packages token=$here/token
readonly config=/etc/tapmesh/tapmesh.yaml mesh_port=7946
# The package's dependencies, the programs of the course, and what images need.
readonly tools=(iproute2 nftables libpcap0.8 tcpdump curl iputils-ping openssl haproxy podman crun tini-static busybox-static
  skopeo util-linux-extra libatomic1)
# This only detects a hang. An emulated guest with a tenth of a CPU needs minutes to start the daemon.
readonly daemon_seconds=900

export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
# shellcheck source-path=SCRIPTDIR/..
. "$here/vagrant/conveniences.sh"

say() { printf '%s\n' "$*"; }

die() {
  printf '%s: %s\n' "$name" "$*" >&2
  exit 1
}

table() { awk 'NF && $1 !~ /^#/' "$nodes"; }

# Repeats a command until it succeeds, for at most $daemon_seconds. Its last output is in $output.
output=''
keep_trying() {
  local deadline=$(( SECONDS + daemon_seconds ))
  until output=$("$@" 2>&1); do
    (( SECONDS < deadline )) || return 1
    sleep 1
  done
}

main() {
  [[ -n $name ]] || { echo 'usage: provision.sh NAME' >&2; exit 2; }
  address=$(table | awk -v name="$name" '$1 == name { print $2 }')
  [[ -n $address ]] || die "not listed in $nodes"
  read -r first first_address _ < <(table)
  trap 'rm -f "$token"' EXIT
  # Release 0.2.0 served the join token to every host of the private network.
  systemctl disable --now tapmesh-lab-token.socket 2>/dev/null || true
  find_underlay
  install_tools
  if in_cluster; then
    upgrade
    add_conveniences
    return
  fi
  name_hosts
  install_package
  start_daemon
  # A node that was in the cluster is in it again as soon as its daemon runs.
  if [[ $name == "$first" ]]; then
    keep_trying init_once || die "could not create the cluster within $daemon_seconds s: $output"
    create_floating_address
  else
    keep_trying join_once || die "could not join the cluster of $first within $daemon_seconds s: $output"
  fi
  add_conveniences
  say "$name is ready: $(tapmesh --version), $address"
}

in_cluster() { command -v tapmesh >/dev/null && tapmesh node ls >/dev/null 2>&1; }

# Two builds of a release have the same version, so this compares the contents.
checksum() { cat "$packages"/tapmesh_*.deb | sha256sum; }

upgrade() {
  if [[ $(checksum) == "$(cat "$here/installed" 2>/dev/null)" ]]; then
    say "$name is already in the cluster, and has the current package"
    return
  fi
  # The package restarts the daemon.
  install_package
  await_daemon
  say "$name now runs $(tapmesh --version)"
}

find_underlay() {
  device=$(ip -brief address | awk -v prefix=" $address/" 'index($0, prefix) { sub(/@.*/, "", $1); print $1; exit }')
  [[ -n $device ]] ||
    die "no interface has the address $address; check whether another program uses the private network"
}

name_hosts() {
  # A container's engine writes these files.
  ! mountpoint -q /etc/hosts || return 0
  hostnamectl set-hostname "$name" 2>/dev/null || hostname "$name"
  echo "$name" >/etc/hostname
  sed -i '/# tapmesh lab$/d; /^127\.0\.1\.1/d' /etc/hosts
  table | awk '{ print $2, $1, "# tapmesh lab" }' >>/etc/hosts
}

# Ubuntu 24.04 and Debian 13 add "t64" to the name of libpcap0.8.
is_installed() {
  if [[ $1 == tini-static ]]; then
    command -v tini-static >/dev/null
  elif [[ $1 == util-linux-extra ]]; then
    [[ -x /sbin/pivot_root ]]
  else
    [[ $(dpkg-query -Wf '${db:Status-Status}\n' "$1" "$1t64" 2>/dev/null) =~ (^|[^-])installed ]]
  fi
}

is_available() { [[ $(LC_ALL=C apt-cache policy "$1" 2>/dev/null) =~ Candidate:\ [0-9] ]]; }

with_proxy() (
  [[ -z ${TAPMESH_PROXY-} ]] || export http_proxy=$TAPMESH_PROXY https_proxy=$TAPMESH_PROXY
  "$@"
)

# Prints the output only after a failure. Unlike dpkg, apt waits for the updates that a new machine may be installing.
run_apt() {
  local output
  output=$(
    with_proxy apt-get -q -y -o DPkg::Lock::Timeout=600 -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold "$@" 2>&1
  ) || { tail -n 20 <<<"$output" >&2; return 1; }
}

# One unreachable source is no reason to stop.
lists_updated=no
update_package_lists() {
  [[ $lists_updated == yes ]] || run_apt update || true
  lists_updated=yes
}

install_tools() {
  local missing=() tool others
  if [[ ${TAPMESH_OFFLINE:-0} == 1 ]]; then
    mapfile -t others < <(find "$packages" -name '*.deb' ! -name 'tapmesh_*')
    (( ${#others[@]} == 0 )) || dpkg --force-confold -i "${others[@]}" >/dev/null ||
      die 'dpkg could not install the packages of dist/packages; see above'
  fi
  for tool in "${tools[@]}"; do is_installed "$tool" || missing+=("$tool"); done
  if (( ${#missing[@]} == 0 )); then
    return
  elif [[ ${TAPMESH_OFFLINE:-0} == 1 ]]; then
    say "note: TAPMESH_OFFLINE=1, and the box lacks ${missing[*]}; add their .deb files to dist/packages"
    return
  fi
  update_package_lists
  # Before tini 0.19.0-5, the package tini has that program.
  is_available tini-static || missing=("${missing[@]/#tini-static/tini}")
  say "installing ${missing[*]}"
  run_apt install --no-install-recommends "${missing[@]}" ||
    die "apt could not install ${missing[*]}; check the machine's access to the Internet, or set TAPMESH_PROXY"
  # The course starts HAProxy by hand.
  [[ ${missing[*]} != *haproxy* ]] || systemctl disable --now haproxy 2>/dev/null
}

install_package() {
  local package=("$packages"/tapmesh_*.deb)
  say "installing ${package[0]##*/}"
  run_apt install --reinstall --allow-downgrades --no-install-recommends "${package[0]}" ||
    die "apt could not install ${package[0]##*/}; see above"
  checksum >"$here/installed"
}

start_daemon() {
  printf 'node:\n  name: %s\nunderlay:\n  address: %s\n' "$name" "$address" >"$config"
  # An emulated daemon on a busy host pauses for seconds, and the nodes would keep declaring each other dead.
  [[ ${TAPMESH_EMULATE:-0} != 1 ]] || printf 'timers:\n  failureDetectionMultiplier: 10\n  restartSeconds: 600\n' >>"$config"
  systemctl enable --quiet tapmesh
  systemctl restart tapmesh || die "the daemon did not start: $(journalctl -u tapmesh -n 5 -o cat)"
  await_daemon
}

await_daemon() {
  keep_trying tapmesh status || die "the daemon did not respond within $daemon_seconds s: $output"
}

# The cluster works without it.
create_floating_address() {
  local floating=${first_address%.*}.10
  tapmesh address inspect "$floating" >/dev/null 2>&1 || output=$(tapmesh address create "$floating" 2>&1) ||
    say "note: the cluster has no floating address: $output"
}

# On a slow host the client can time out while the daemon completes the request. A second request would be refused.
init_once() { in_cluster || tapmesh init --cluster lab; }
join_once() { in_cluster || tapmesh join --token-file "$token" "$first_address:$mesh_port"; }

main
