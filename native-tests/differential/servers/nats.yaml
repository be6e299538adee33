# Each server announces the addresses of all its interfaces to clients: https://github.com/nats-io/nats-server/issues/542
# The servers "second" and "third" learn each other's address from "seed".
x-server: &server
  image: localhost/server:1
  volumes: ["${USR}:/usr:ro"]
  command: nats-server --cluster_name test --cluster nats://0.0.0.0:6222 --routes nats://seed:6222
services:
  seed: *server
  second: *server
  third: *server
