# A TURN server that announces the host's address, with its relay ports published:
# https://github.com/coturn/coturn/issues/437
services:
  turn:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: >
      turnserver -n --log-file=stdout --no-tls --no-dtls --no-cli --external-ip=${NODE1} --min-port=49160
      --max-port=49179 --lt-cred-mech --realm=example.test --user=user:password
    ports: ["3478:3478", "3478:3478/udp", "49160-49179:49160-49179/udp"]
