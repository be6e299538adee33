# Samba binds the addresses of the interfaces that it finds, and checks the client's address:
# https://github.com/crazy-max/docker-samba/issues/14
services:
  samba:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: smbd --foreground --no-process-group --debug-stdout --configfile=/etc/smb.conf
    ports: ["445:445"]
    configs: [{ source: samba, target: /etc/smb.conf }]
configs:
  samba:
    content: |
      [global]
      bind interfaces only = yes
      hosts allow = 192.168.0.0/16
      hosts deny = 0.0.0.0/0
      map to guest = bad user
      [public]
      path = /www
      guest ok = yes
