#!/usr/bin/env bash
# The last step of "vagrant up", as root: verify.sh NODE…, with the running nodes, of which this machine is the first.
# It reaches a task on each other node and a published port on every node, and then removes what it has created.
set -euo pipefail

root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd -P)
readonly root name=vagrant-up-check self=${1-} running=("$@")
# This only detects a hang.
wait_seconds=120
[[ ${TAPMESH_EMULATE:-0} != 1 ]] || wait_seconds=900
readonly wait_seconds=${SMOKE_WAIT_SECONDS:-$wait_seconds}
# With TAPMESH_OFFLINE=1, the box may lack curl. $0: an address; $1: a port.
# shellcheck disable=SC2016
readonly http_get='exec 3<>"/dev/tcp/$0/$1" && printf "GET / HTTP/1.0\r\n\r\n" >&3 && grep -q ^Hostname: <&3'
readonly request=(timeout $(( wait_seconds / 10 + 2 )) bash -c "$http_get")
output='' had_ingress=yes

main() {
  [[ -n $self ]] || { echo 'usage: verify.sh NODE…' >&2; exit 2; }
  local node targets port
  require "the daemon of $self does not respond" tapmesh node ls
  skip_without_majority
  for node in "${running[@]}"; do require "$node is not ready" is_ready "$node"; done
  mapfile -t targets < <(task_nodes)
  (( ${#targets[@]} > 0 )) || skip 'every running node is drained or paused'

  tapmesh network inspect ingress >/dev/null 2>&1 || had_ingress=no
  trap clean_up EXIT
  trap 'exit 130' HUP INT TERM
  # An interrupted run may have left them.
  remove service "$name"
  remove network "$name"
  require 'cannot create a network' create network "$name"
  # The cluster assigns a free port.
  require 'cannot create a service with a published port' \
    create service --detach --name "$name" --mode global --network "$name" --publish 80 -- tapmesh whoami
  for node in "${targets[@]}"; do
    require "no task starts on $node" task_address "$node"
    require "a task on $self cannot reach a task on $node" reach_task "$node"
  done
  require 'the service has no published port' published_port
  port=$(published_port)
  for node in "${running[@]}"; do
    require "the published port $port does not respond on $node" "${request[@]}" "$(node_address "$node")" "$port"
  done
  echo "A task on $self reached a task on: ${targets[*]}"
  echo "A published port responded on: ${running[*]}"
}

# Repeats a command until it succeeds, for at most $wait_seconds. Its last output is in $output.
keep_trying() {
  local deadline=$(( SECONDS + wait_seconds ))
  until output=$("$@" 2>&1); do
    (( SECONDS < deadline )) || return 1
    sleep 1
  done
}

# $1: the failure; the rest: a command. Doctor runs before the cleanup, which would end a fault of the published port.
require() {
  keep_trying "${@:2}" && return
  echo "$1${output:+: $output}"
  echo 'tapmesh doctor reports:'
  tapmesh doctor 2>&1 || true
  exit 1
}

skip() {
  echo "The cluster was not checked, because $1."
  exit 0
}

is_running() { [[ " ${running[*]} " == *" $1 "* ]]; }

# After "vagrant halt", "vagrant up node1" starts one manager of three.
skip_without_majority() {
  local managers node count=0
  mapfile -t managers < <(tapmesh node ls --filter role=manager --format '{{.Hostname}}')
  for node in "${managers[@]}"; do ! is_running "$node" || count=$(( count + 1 )); done
  (( 2 * count > ${#managers[@]} )) ||
    skip "it accepts no changes with $count of ${#managers[@]} managers running; to start the others, run: vagrant up"
  [[ " ${managers[*]} " == *" $self "* ]] || skip "$self is not a manager"
}

is_ready() { [[ $(tapmesh node ls --format '<{{.Hostname}} {{.Status}}>') == *"<$1 Ready>"* ]]; }

# The other nodes that accept tasks, or else this one.
task_nodes() {
  local active node others=()
  active=$(tapmesh node ls --format '<{{.Hostname}} {{.Status}} {{.Availability}}>')
  for node in "${running[@]:1}"; do [[ $active != *"<$node Ready Active>"* ]] || others+=("$node"); done
  if (( ${#others[@]} > 0 )); then
    printf '%s\n' "${others[@]}"
  elif [[ $active == *"<$self Ready Active>"* ]]; then
    echo "$self"
  fi
}

node_address() { awk -v node="$1" '$1 == node { print $2 }' "$root/vagrant/nodes"; }

# On a slow host the client can time out while the daemon completes the request. A second request would be refused.
create() { tapmesh "$1" inspect "$name" >/dev/null 2>&1 || tapmesh "$1" create "${@:2}"; }

# Prints the address of the running task on node $1, or else the state of its tasks.
task_address() {
  local tasks
  tasks=$(tapmesh service ps --no-trunc --filter "node=$1" --format '{{.CurrentState}} {{.Addresses}} {{.Error}}' "$name")
  [[ $tasks =~ ^Running[^.]*\ ([0-9]+(\.[0-9]+){3}) ]] || { echo "${tasks%%$'\n'*}"; return 1; }
  echo "${BASH_REMATCH[1]}"
}

reach_task() {
  local address
  address=$(task_address "$1") && tapmesh run --rm --network "$name" -- "${request[@]}" "$address" 80
}

published_port() { tapmesh service inspect --format '{{(index .Endpoint.Ports 0).PublishedPort}}' "$name"; }

is_removed() { [[ $(tapmesh "$1" rm "$2" 2>&1) == *'not found'* ]]; }

# A network is in use until the last of its tasks has stopped.
remove() { keep_trying is_removed "$1" "$2" || echo "note: could not remove the $1 $2; run: tapmesh $1 rm $2"; }

# The first published port creates the ingress network, and a cluster that has one refuses "network create --ingress".
clean_up() {
  remove service "$name"
  remove network "$name"
  [[ $had_ingress == yes ]] || keep_trying is_removed network ingress || true
}

main
