# Pi-hole's mode "single", in which dnsmasq answers only on eth0: https://github.com/pi-hole/docker-pi-hole/issues/764
services:
  dns:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: dnsmasq --keep-in-foreground --log-facility=- --interface=eth0 --no-resolv --address=/ads.test/192.0.2.1
    ports: ["53:53", "53:53/udp"]
