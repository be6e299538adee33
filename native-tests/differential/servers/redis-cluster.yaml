# Nodes that announce the host's address, so that they reach each other through their published ports, including
# those of the cluster bus: https://github.com/bitnami/bitnami-docker-redis-cluster/issues/3
x-node: &node
  image: localhost/server:1
  volumes: ["${USR}:/usr:ro"]
  entrypoint: redis-server --protected-mode no --cluster-enabled yes --cluster-announce-ip ${NODE1}
services:
  redis1:
    <<: *node
    command: --port 7001
    ports: ["7001:7001", "17001:17001"]
  redis2:
    <<: *node
    command: --port 7002
    ports: ["7002:7002", "17002:17002"]
  redis3:
    <<: *node
    command: --port 7003
    ports: ["7003:7003", "17003:17003"]
