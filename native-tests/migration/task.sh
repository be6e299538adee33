#!/bin/sh
# The task of every service of an aged Swarm. It reports to /evidence (evidence.ts), and keeps its data in /data.
# TASK is SERVICE.SLOT.ID, and NODE_ID is that of its node. DATA names the lock of /data, and LOCK is an option of flock.
# With ONCE it completes at once, and otherwise on SIGUSR1.
set -eu
[ -z "${BROKEN:-}" ] || exit 1
ending=${ONCE:+complete}
trap 'ending=stop' TERM
trap 'ending=complete' USR1
read -r system node <"/evidence/nodes/$NODE_ID"
read -r image </version
identity=-
exec 7</evidence

# Each event is also a write to /data. The lock on /evidence keeps both in the same order.
report() {
  flock 7
  writes=0
  if [ -n "${DATA:-}" ]; then
    [ -e /data/identity ] || echo "${TASK##*.}" >/data/identity
    read -r identity </data/identity
    echo "$1 $TASK" >>/data/journal
    while read -r _; do writes=$((writes + 1)); done </data/journal
  fi
  echo "$1 $system $TASK $node $image/$VERSION $identity $writes" >/evidence/events
  flock -u 7
}

# Replicas may share a volume within one system, so each system has a lock, and that of the other must be free.
if [ -n "${DATA:-}" ]; then
  if [ "$system" = swarm ]; then other=tapmesh; else other=swarm; fi
  exec 8<"/evidence/locks/$DATA.$node.$system" 9<"/evidence/locks/$DATA.$node.$other"
  flock 7
  if flock -n "$LOCK" 8 && flock -n 9; then flock -u 9; else report conflict; fi
fi
report start
# tapmesh counts a task as ready once its published port accepts connections.
[ -z "${PORT:-}" ] || busybox httpd -f -p "$PORT" -h /data 7<&- 8<&- 9<&- &
while [ -z "$ending" ]; do
  sleep 2 7<&- 8<&- 9<&- &
  wait $! || true
done
# A copy that starts too early misses this write, and a task that starts too early finds the lock taken.
[ "$ending" = complete ] || sleep 0.3
report "$ending"
