#!/bin/sh
# One of three members of a Galera cluster, as a task of the service "galera" with host names galera-1 to
# galera-3. Its files are in a volume at /var/lib/mysql, which is empty at first.
set -eu
data=/var/lib/mysql state=$data/grastate.dat new=
chown mysql: "$data"
# Who is healthy can be joined. Where nobody is, the member that stopped last begins, or at first number 1.
if ! getent ahostsv4 tasks.galera >/dev/null; then
  if [ -e "$state" ]; then
    if grep -q 'safe_to_bootstrap: 1' "$state"; then new=--wsrep-new-cluster; fi
  elif [ "$(hostname)" = galera-1 ]; then
    mariadb-install-db --no-defaults --user=mysql --datadir="$data" --tmpdir="$data" --skip-test-db \
      --auth-root-authentication-method=normal >/dev/null
    new=--wsrep-new-cluster
  fi
fi
# A member that is starved of CPU must not be evicted. One that stops tells the others.
timeouts='evs.suspect_timeout=PT1M;evs.inactive_timeout=PT2M;gmcast.peer_timeout=PT30S'
exec mariadbd --no-defaults --user=mysql --datadir="$data" --tmpdir="$data" --socket="$data/socket" \
  --bind-address=0.0.0.0 --skip-name-resolve --binlog-format=ROW --innodb-autoinc-lock-mode=2 \
  --innodb-log-file-size=16M --wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so \
  --wsrep-provider-options="gcache.size=16M;$timeouts" \
  --wsrep-cluster-address=gcomm://galera-1,galera-2,galera-3 $new
