# One service for each member, which the others find by name: https://github.com/moby/moby/issues/30546
version: "3.8"
x-member: &member
  image: localhost/server:1
  volumes: ["${USR}:/usr:ro"]
  entrypoint: >
    etcd --listen-peer-urls http://0.0.0.0:2380 --listen-client-urls http://0.0.0.0:2379
    --initial-cluster etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  ports: [{ mode: host, published: 2379, target: 2379 }]
services:
  etcd1:
    <<: *member
    command: --name etcd1 --initial-advertise-peer-urls http://etcd1:2380 --advertise-client-urls http://${NODE1}:2379
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==node1] } }
  etcd2:
    <<: *member
    command: --name etcd2 --initial-advertise-peer-urls http://etcd2:2380 --advertise-client-urls http://${NODE2}:2379
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==node2] } }
  etcd3:
    <<: *member
    command: --name etcd3 --initial-advertise-peer-urls http://etcd3:2380 --advertise-client-urls http://${NODE3}:2379
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==node3] } }
