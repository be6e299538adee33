# A server that binds only the address of its hostname, as k3s did in
# https://github.com/unboundedsystems/k3s-dind/pull/2
services:
  web:
    image: localhost/server:1
    volumes: ["${USR}:/usr:ro"]
    hostname: site
    command: nginx -e stderr -c /etc/nginx.conf
    ports: ["3000:3000"]
    configs: [{ source: nginx, target: /etc/nginx.conf }]
configs:
  nginx:
    content: |
      daemon off;
      events {}
      http {
        access_log off;
        server { listen site:3000; return 200 "hello $$remote_addr"; }
      }
