#!/usr/bin/env bash
# Checks that a cluster of three nodes works, prints one line per check, and removes everything that it creates.
# The last two checks cut off the last node and reset it.
#
#   vagrant/smoke.sh                  the same as: vagrant provision --provision-with smoke
#   vagrant/smoke.sh --lab NAME       the namespace lab NAME, as scripts/lab smoke does
#   vagrant/smoke.sh --machine USER   on the first machine, as the provisioner does; USER logs in to the others
set -euo pipefail

root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd -P)
readonly root network=smoke port=18080
# These detect a hang; they are no bounds on speed.
readonly soon_seconds=${SMOKE_WAIT_SECONDS:-120} boot_seconds=${SMOKE_BOOT_SECONDS:-900}
lab='' user='' passed=0 failed=0 work=''

main() {
  case ${1-} in
    '') cd "$root"; exec vagrant provision --provision-with smoke ;;
    --lab) lab=${2:?'--lab needs a name'} ;;
    --machine) user=${2:?'--machine needs a user name'} ;;
    -h | --help) sed -n '2,7s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "smoke: unknown argument \"$1\"; see vagrant/smoke.sh --help" >&2; exit 2 ;;
  esac
  mapfile -t nodes < <(awk 'NF && $1 !~ /^#/ { print $1 }' "$root/vagrant/nodes")
  mapfile -t addresses < <(awk 'NF && $1 !~ /^#/ { print $2 }' "$root/vagrant/nodes")
  work=$(mktemp -d)
  trap clean_up EXIT
  trap 'exit 130' INT TERM
  clean_tasks
  check 'nodes ready' nodes_ready
  check 'network on all nodes' network_everywhere
  check 'a task on each node' tasks_started
  check 'ping across hosts' pings_cross
  check 'curl across hosts' curls_cross
  check 'VXLAN on UDP 4789' vxlan_on_wire
  check 'VIP round robin' vip_goes_round
  check 'published port on all nodes' port_answers
  check 'floating address' address_moves
  check 'node powered off' node_goes
  check 'node restarted' node_comes
  printf 'smoke: %d checks, %d passed, %d failed\n' $(( passed + failed )) "$passed" "$failed"
  (( failed == 0 ))
}

# ---- how a check is run, and how a node is reached ----

# $1: what it is called; $2: a function that prints what it saw, and fails if that is not right.
# "set -e" has no effect in that function, so it must return on each failure.
check() {
  local seen
  if seen=$("$2" 2>&1); then
    printf 'ok    %s: %s\n' "$1" "$(tail -n 1 <<<"$seen")"
    passed=$(( passed + 1 ))
  else
    printf 'FAIL  %s: %s\n' "$1" "$(tail -n 3 <<<"$seen" | paste -sd' ')"
    failed=$(( failed + 1 ))
  fi
}

# One connection for each machine, because a key exchange takes seconds under emulation.
lab_ssh() {
  ssh -n -i "$root/smoke-key" -l "$user" -o BatchMode=yes -o ConnectTimeout="$soon_seconds" -o LogLevel=ERROR \
    -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null \
    -o ControlMaster=auto -o ControlPath="$root/ssh-%n" -o ControlPersist=60 "$@"
}

# Run a command as root on a node. A shell of the far side would split its words again.
on() {
  local node=$1
  shift
  if [[ $lab != '' ]]; then
    "$root/scripts/lab" exec --name "$lab" "$node" -- "$@"
  elif [[ $node == "${nodes[0]}" ]]; then
    "$@" </dev/null
  else
    lab_ssh "$node" sudo "$(printf '%q ' "$@")"
  fi
}

# $1: how many seconds; the rest: what must become true.
await() {
  local deadline=$(( SECONDS + $1 ))
  shift
  until "$@" >/dev/null 2>&1; do
    (( SECONDS < deadline )) || return 1
    sleep 0.5
  done
}

# Like await with the usual deadline, but on failure shows the output of one more attempt.
eventually() { await "$soon_seconds" "$@" || "$@"; }

# Runs a tapmesh command whose effect the caller then waits for. On a slow machine the client can time out while the
# daemon completes the request, so that alone is no failure. $1: the node; the rest: the arguments.
request() {
  local output
  output=$(on "$1" tapmesh "${@:2}" 2>&1) || [[ $output == *'did not respond within'* ]] ||
    { echo "$output" >&2; return 1; }
}

# One machine cannot start another. So this leaves it nothing but SSH, and power_on resets it without a shutdown.
power_off() {
  if [[ $lab == '' ]]; then
    on "$1" nft "table inet smoke {
      chain input { type filter hook input priority -500; policy drop; tcp dport 22 accept; }
      chain output { type filter hook output priority -500; policy drop; tcp sport 22 accept; }
    }"
    return
  fi
  # A host of the lab has no switch. Its daemon dies, its cable is out, its tasks are gone.
  "$root/scripts/lab" daemon "$1" kill --name "$lab"
  on "$1" ip link set dev eth1 down
  # shellcheck disable=SC2016
  on "$1" sh -c 'for name in $(ip netns list | cut -d" " -f1); do
    kill -KILL $(ip netns pids "$name") 2>/dev/null; ip netns delete "$name"; done'
}

power_on() {
  if [[ $lab == '' ]]; then
    # In a container, this call ends only the container; SysRq would reset the host.
    on "$1" sh -c "setsid -f sh -c 'sleep 2; reboot --force --no-sync' >/dev/null 2>&1" || return
    lab_ssh -O exit "$1" 2>/dev/null || true
    return
  fi
  on "$1" ip link set dev eth1 up
  "$root/scripts/lab" daemon "$1" start --name "$lab"
}

clean_tasks() {
  local node
  # An interrupted run may have left the last machine cut off.
  [[ $lab != '' ]] || on "${nodes[-1]}" nft delete table inet smoke 2>/dev/null || true
  for node in "${nodes[@]}"; do on "$node" tapmesh rm -f "smoke-$node" >/dev/null 2>&1 || true; done
  remove_service 2>/dev/null || true
  on "${nodes[0]}" tapmesh address rm "$(floating)" >/dev/null 2>&1 || true
  if has_network "${nodes[0]}" >/dev/null 2>&1; then
    await "$soon_seconds" on "${nodes[0]}" tapmesh network rm "$network" || true
  fi
}

clean_up() {
  clean_tasks
  rm -rf -- "$work"
}

# ---- the checks ----

# $1: the node that is asked; $2: how many it must call ready.
sees_ready() { [[ $(on "$1" tapmesh node ls | grep -c ' Ready ') == "$2" ]]; }

nodes_ready() {
  local node
  for node in "${nodes[@]}"; do
    await "$soon_seconds" sees_ready "$node" "${#nodes[@]}" ||
      { on "$node" tapmesh node ls; return 1; }
  done
  echo "each of ${#nodes[@]} nodes sees ${#nodes[@]} ready"
}

has_network() { on "$1" tapmesh network inspect "$network"; }

network_everywhere() {
  local node
  request "${nodes[0]}" network create "$network" || return
  for node in "${nodes[@]}"; do eventually has_network "$node" || return; done
  echo "created on ${nodes[0]}, visible on ${#nodes[@]} nodes"
}

start_task() {
  request "$1" run -d --name "smoke-$1" --network "$network" -- tapmesh whoami && eventually address_of "$1"
}

# The address of a node's task; the first node may not know of it yet.
address_of() {
  on "$1" tapmesh inspect "smoke-$1" | grep -oE '10\.[0-9]+\.[0-9]+\.[0-9]+' | head -n 1
}

tasks_started() {
  local node
  for node in "${nodes[@]}"; do
    start_task "$node" || return
    address_of "$node" >"$work/$node"
    [[ -s $work/$node ]] || { echo "smoke-$node has no address"; return 1; }
  done
  cat "$work"/* | paste -sd' '
}

# $1: from which node; $2: to the task of which.
answers_ping() {
  on "$1" tapmesh exec "smoke-$1" -- ping -c 1 -w 10 "$(<"$work/$2")"
}

pings_cross() {
  local from to pairs=0
  for from in "${nodes[@]}"; do
    for to in "${nodes[@]}"; do
      [[ $from != "$to" ]] || continue
      eventually answers_ping "$from" "$to" || { echo "$from to $to: no reply"; return 1; }
      pairs=$(( pairs + 1 ))
    done
  done
  echo "$pairs pairs of nodes reply"
}

# $1: the node whose task asks; $2: the node whose task answers.
page_names_client() {
  local page
  page=$(on "$1" tapmesh exec "smoke-$1" -- curl -s --max-time 20 "http://$(<"$work/$2")/") ||
    { echo "$1 to $2: no HTTP response"; return 1; }
  grep -q "RemoteAddr: $(<"$work/$1"):" <<<"$page" || { echo "$page"; return 1; }
}

curls_cross() {
  local to
  for to in "${nodes[@]:1}"; do eventually page_names_client "${nodes[0]}" "$to" || return; done
  echo "tasks on $(( ${#nodes[@]} - 1 )) nodes responded, and each saw the client task's address"
}

# $1: the file that tcpdump writes.
ping_is_captured() {
  answers_ping "${nodes[0]}" "${nodes[1]}"
  grep -q VXLAN "$1"
}

# What tcpdump decodes, for one ping between two nodes.
vxlan_on_wire() {
  local seen="$work/seen" icmp_in_vxlan='udp dst port 4789 and udp[28:2] = 0x0800 and udp[39] = 1'
  on "${nodes[0]}" timeout $(( 2 * soon_seconds )) tcpdump -c 1 --immediate-mode -lni any "$icmp_in_vxlan" \
    >"$seen" 2>"$seen.err" &
  await "$soon_seconds" grep -q 'listening on' "$seen.err" || { cat "$seen.err"; return 1; }
  await "$soon_seconds" ping_is_captured "$seen"
  wait $! || true
  grep -m 1 -o 'VXLAN, flags \[I\] (0x08), vni [0-9]*' "$seen" || { cat "$seen" "$seen.err"; return 1; }
}

runs_everywhere() {
  [[ $(on "${nodes[0]}" tapmesh service ps "$network" | grep -c ' Running ') -ge ${#nodes[@]} ]]
}

# A page of the service, by its name; "Hostname: …" tells which task has answered.
who_answers() {
  on "${nodes[0]}" tapmesh exec "smoke-${nodes[0]}" -- curl -s --max-time 20 "http://$network/" |
    grep -o '^Hostname: [0-9a-f]*'
}

lacks_service() { [[ $(on "${nodes[0]}" tapmesh service inspect "$network" 2>&1) == *'not found'* ]]; }

remove_service() { request "${nodes[0]}" service rm "$network" && eventually lacks_service; }

# A service with a task for each node. $@: more of its words.
start_service() {
  request "${nodes[0]}" service create -d --name "$network" --network "$network" \
    --replicas "${#nodes[@]}" "$@" -- tapmesh whoami || return
  await "$soon_seconds" runs_everywhere ||
    { on "${nodes[0]}" tapmesh service ps "$network"; return 1; }
}

# As many connections as there are tasks, each to a different one.
each_task_answers_once() {
  local count=${#nodes[@]} number
  for (( number = 0; number < count; number++ )); do
    who_answers || { echo "no response from http://$network/" >&2; return 1; }
  done >"$work/answers"
  [[ $(sort -u "$work/answers" | wc -l) == "$count" ]] || { cat "$work/answers"; return 1; }
}

# A task is running before its server listens, and before every node has learned of it.
vip_goes_round() {
  local code=0
  start_service && eventually each_task_answers_once || code=1
  remove_service && (( code == 0 )) && echo "${#nodes[@]} connections, ${#nodes[@]} tasks"
}

# $1: a node; $2: an address that the page is asked for there.
has_page() {
  on "$1" curl -sf --max-time 20 "http://$2:$port/" || { echo "$1: no response from $2:$port"; return 1; }
}

# The port of the service, on the address of each node from the first one, and on its loopback.
port_answers() {
  local number
  start_service --publish "$port:80" || return
  for number in "${!nodes[@]}"; do
    eventually has_page "${nodes[0]}" "${addresses[number]}" || return
    eventually has_page "${nodes[number]}" 127.0.0.1 || return
  done
  echo "port $port on ${#nodes[@]} nodes, at their addresses and at 127.0.0.1"
}

# Not the one that provision.sh creates.
floating() { echo "${addresses[0]%.*}.9"; }

# $1: a node; it holds the address, and the first node gets a page from there.
serves_floating() {
  on "$1" ip -brief address | grep -qF " $(floating)/32" && has_page "${nodes[0]}" "$(floating)"
}

# It uses the service of the previous check.
address_moves() {
  local code=0
  request "${nodes[0]}" address create --constraint "node.hostname==${nodes[1]}" "$(floating)" &&
    eventually serves_floating "${nodes[1]}" &&
    request "${nodes[0]}" address update --constraint-rm "node.hostname==${nodes[1]}" \
      --constraint-add "node.hostname==${nodes[-1]}" "$(floating)" &&
    eventually serves_floating "${nodes[-1]}" || code=1
  request "${nodes[0]}" address rm "$(floating)" && remove_service && (( code == 0 )) &&
    echo "port $port at $(floating), on ${nodes[1]} and then on ${nodes[-1]}"
}

sees_down() { on "${nodes[0]}" tapmesh node ls | grep " $last " | grep -q ' Down '; }

node_goes() {
  local last=${nodes[-1]} began=$SECONDS
  power_off "$last" || return
  await "$soon_seconds" sees_down || { on "${nodes[0]}" tapmesh node ls; return 1; }
  eventually answers_ping "${nodes[0]}" "${nodes[1]}" || { echo 'the others cannot reach each other'; return 1; }
  echo "$last is down after $(( SECONDS - began )) s, and the others stay connected"
}

node_comes() {
  local last=${nodes[-1]} began=$SECONDS
  power_on "$last" || return
  await "$boot_seconds" sees_ready "${nodes[0]}" "${#nodes[@]}" ||
    { on "${nodes[0]}" tapmesh node ls; return 1; }
  # The others call it ready by what they hear of it; its API answers some seconds later.
  eventually on "$last" tapmesh status || return
  on "$last" tapmesh rm -f "smoke-$last" >/dev/null 2>&1 || true
  start_task "$last" || return
  address_of "$last" >"$work/$last"
  await "$soon_seconds" answers_ping "${nodes[0]}" "$last" ||
    { echo "no reply from a task on $last"; return 1; }
  echo "$last is ready after $(( SECONDS - began )) s, and its task replies"
}

main "$@"
