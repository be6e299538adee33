# A test has a TCP control connection, and a second TCP or UDP flow: https://github.com/esnet/iperf/issues/1127
services:
  iperf:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    command: iperf3 --server
    ports: ["5201:5201", "5201:5201/udp"]
