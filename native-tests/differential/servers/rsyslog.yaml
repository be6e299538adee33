# A collector identifies devices by their source address, which the routing mesh hides, so its ports are in host mode:
# https://github.com/lux4rd0/grafana-loki-syslog-aio/issues/12
version: "3.8"
services:
  syslog:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command:
      - sh
      - -c
      - |
        cat >/etc/rsyslog.conf <<'END'
        module(load="imudp") input(type="imudp" port="514")
        module(load="imtcp") input(type="imtcp" port="514")
        template(name="source" type="string" string="%inputname% %fromhost-ip%\n")
        local0.* action(type="omfile" file="/tmp/sources" template="source")
        END
        exec rsyslogd -n
    ports:
      - { mode: host, published: 514, target: 514, protocol: tcp }
      - { mode: host, published: 514, target: 514, protocol: udp }
    deploy: { mode: global }
