#!/bin/sh
# migration-shop.sh DIRECTORY POSTGRES_BIN: writes the image and the stack file of the shop that the migration test moves.
# The image has only scripts, and its tasks mount the host's /usr. They report to DIRECTORY/evidence, which all hosts share.
set -eu
cd "$1"
mkdir -p evidence image/etc image/usr image/data image/tmp image/scripts image/var/log/nginx image/var/lib/nginx
chmod 1777 evidence image/tmp
chown 999:999 image/data
chmod 700 image/data
for name in bin sbin lib lib64; do ln -s "usr/$name" "image/$name"; done
printf '%s\n' root:x:0:0::/:/bin/sh postgres:x:999:999::/data:/bin/sh nobody:x:65534:65534::/:/bin/false >image/etc/passwd
printf '%s\n' root:x:0: postgres:x:999: nogroup:x:65534: >image/etc/group

# Every process of the server inherits the lock, whichever system has started it.
cat >image/scripts/db <<'TEXT'
exec 9>/evidence/lock
flock -n 9 || echo "a second server" >>/evidence/faults
if [ ! -e /data/PG_VERSION ]; then
  [ ! -e /evidence/created ] || echo "an empty database" >>/evidence/faults
  initdb -D /data --no-sync --auth=password --pwfile=/run/secrets/password --wal-segsize=1
  echo 'host all all all password' >>/data/pg_hba.conf
  echo 'create table orders (id bigint)' | postgres --single -D /data postgres
  touch /evidence/created
fi
exec postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=4MB
TEXT
cat >image/scripts/sql <<'TEXT'
PGPASSWORD=$(cat /run/secrets/password) PGCONNECT_TIMEOUT=5 exec psql -h db -U postgres -qAtc "$1"
TEXT
cat >image/scripts/app <<'TEXT'
trap exit TERM
while sleep 1; do
  id=$(date +%s%3N)
  if sh /scripts/sql "insert into orders values ($id)"; then echo "$id $NODE" >>/evidence/acknowledged; fi
done
TEXT
tar -cf image.tar -C image .
rm -r image

cat >nginx.conf <<'TEXT'
pid /tmp/nginx.pid;
events {}
http { server { listen 80; return 200 "the shop\n"; } }
TEXT

# Without IPVS in the kernel, Swarm's VIPs carry no traffic.
cat >shop.yml <<TEXT
version: "3.8"
services:
  web:
    image: shop:1
    command: [nginx, -c, /nginx.conf, -g, "daemon off;"]
    configs: [{source: nginx, target: /nginx.conf}]
    volumes: ["/usr:/usr:ro"]
    ports: ["8080:80"]
  app:
    image: shop:1
    command: [sh, /scripts/app]
    environment: {PATH: "$2:/usr/bin", NODE: "{{.Node.ID}}"}
    secrets: [password]
    volumes: ["/usr:/usr:ro", "$1/evidence:/evidence"]
    deploy: {placement: {constraints: [node.role == worker]}}
  db:
    image: shop:1
    command: [sh, -e, /scripts/db]
    user: "999:999"
    environment: {PATH: "$2:/usr/bin"}
    stop_signal: SIGINT
    secrets: [password]
    volumes: ["/usr:/usr:ro", "$1/evidence:/evidence", "data:/data"]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.labels.disk == ssd]}}
  agent:
    image: localhost/whoami
    deploy: {mode: global}
volumes: {data: {}}
configs: {nginx: {file: ./nginx.conf}}
secrets: {password: {external: true}}
TEXT
