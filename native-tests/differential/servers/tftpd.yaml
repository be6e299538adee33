# Only the request goes to port 69; the server sends the file from a new port:
# https://github.com/linuxserver/docker-netbootxyz/issues/17
version: "3.8"
services:
  tftp:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: in.tftpd --foreground --ipv4 --secure /www
    ports: [{ mode: host, published: 69, target: 69, protocol: udp }]
    deploy: { placement: { constraints: [node.hostname==node1] } }
