# A forwarder and its resolver have fixed addresses, and the resolver refuses other clients:
# https://github.com/klutchell/unbound-docker/issues/48
services:
  forwarder:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: dnsmasq --keep-in-foreground --log-facility=- --no-resolv --server=172.29.9.2
    ports: ["53:53/udp"]
    networks: { default: { ipv4_address: 172.29.9.3 } }
  unbound:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: unbound -d -c /etc/unbound.conf
    ports: ["5335:53/udp"]
    networks: { default: { ipv4_address: 172.29.9.2 } }
    configs: [{ source: unbound, target: /etc/unbound.conf }]
networks:
  default: { ipam: { config: [{ subnet: 172.29.9.0/24 }] } }
configs:
  unbound:
    content: |
      server:
        interface: 0.0.0.0
        access-control: 172.29.9.3/32 allow
        local-data: "nas.example. A 192.0.2.2"
        username: nobody
        directory: /tmp
        use-syslog: no
