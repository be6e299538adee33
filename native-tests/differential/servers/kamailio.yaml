# A SIP registrar and proxy that listens on eth0 and announces the host's address:
# https://github.com/kamailio/kamailio/issues/1209
services:
  sip:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: kamailio -DD -E -n 1 -f /etc/kamailio.cfg
    ports: ["5060:5060/udp"]
    configs: [{ source: kamailio, target: /etc/kamailio.cfg }]
configs:
  kamailio:
    content: |
      listen=udp:eth0:5060 advertise ${NODE1}:5060
      loadmodule "tm.so"
      loadmodule "sl.so"
      loadmodule "usrloc.so"
      loadmodule "registrar.so"
      request_route {
        if (method == "REGISTER") { save("location"); exit; }
        if (lookup("location")) { t_relay(); exit; }
        sl_send_reply("404", "Not Found");
      }
