# Sentinel learns the address of a replica from the master, so the replica announces that of its hostname:
# https://github.com/redis/redis/issues/6218
version: "3.8"
x-server: &server
  image: localhost/server:1
  volumes: ["${USR}:/usr:ro"]
services:
  master:
    <<: *server
    command: redis-server --protected-mode no --repl-diskless-sync-delay 0
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==node2] } }
  replica:
    <<: *server
    command: sh -c 'exec redis-server --protected-mode no --replicaof master 6379 --replica-announce-ip $$(hostname -i)'
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==node3] } }
  sentinel:
    <<: *server
    command:
      - sh
      - -c
      - |
        until redis-cli -h master role | grep -q 6379; do sleep 0.2; done
        printf 'sentinel %s\n' 'resolve-hostnames yes' 'monitor main master 6379 1' >/tmp/sentinel.conf
        exec redis-server /tmp/sentinel.conf --sentinel
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==node1] } }
