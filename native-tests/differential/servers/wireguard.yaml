# A VPN server whose masquerading rule names eth0: https://github.com/linuxserver/docker-wireguard/issues/169
# Without the kernel module, wg-quick starts wireguard-go.
services:
  vpn:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: bash -c 'wg-quick up /etc/wg0.conf && sleep infinity'
    cap_add: [NET_ADMIN]
    devices: [/dev/net/tun]
    sysctls: { net.ipv4.ip_forward: 1, net.ipv4.conf.all.src_valid_mark: 1 }
    ports: ["51820:51820/udp"]
    configs: [{ source: wireguard, target: /etc/wg0.conf }]
  intranet:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: httpd -f -h /www
    networks: { default: { ipv4_address: 172.29.8.100 } }
networks:
  default: { ipam: { config: [{ subnet: 172.29.8.0/24 }] } }
configs:
  wireguard:
    content: |
      [Interface]
      Address = 10.13.13.1/24
      ListenPort = 51820
      PrivateKey = ${SERVER_PRIVATE_KEY}
      PostUp = iptables -A FORWARD -i %i -j ACCEPT; iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE
      [Peer]
      PublicKey = ${CLIENT_PUBLIC_KEY}
      AllowedIPs = 10.13.13.2/32
