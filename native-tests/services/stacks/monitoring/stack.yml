# Prometheus and Grafana, and an agent on each node that reads the files of its host.
version: "3.9"

services:
  prometheus:
    image: prom/prometheus:${PROMETHEUS_TAG:-v2.53.0}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=${RETENTION:-24h}
    volumes:
      - prometheus:/prometheus
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yml
    networks: [monitor]
    ports: ["9090:9090"]
    deploy:
      mode: replicated
      replicas: 1
      placement:
        constraints:
          - node.role == manager
      resources:
        reservations:
          memory: 32M

  node-exporter:
    image: prom/node-exporter:v1.8.2
    hostname: "{{.Node.Hostname}}"
    command:
      - --path.procfs=/host/proc
      - --path.sysfs=/host/sys
      - --path.rootfs=/rootfs
      - --collector.filesystem.mount-points-exclude=^/(sys|proc|dev|host|etc)($$|/)
    volumes:
      - /proc:/host/proc:ro
      - /sys:/host/sys:ro
      - type: bind
        source: /
        target: /rootfs
        read_only: true
    networks: [monitor]
    deploy:
      mode: global
      resources:
        limits: {cpus: "0.2", pids: 100}
      restart_policy: {condition: any, delay: 2s}

  grafana:
    image: grafana/grafana:11.1.0
    user: "472"
    environment:
      GF_SECURITY_ADMIN_USER: ${ADMIN_USER:-admin}
      GF_USERS_ALLOW_SIGN_UP: "false"
    volumes:
      - grafana:/var/lib/grafana
    configs:
      - source: datasource
        target: /etc/grafana/provisioning/datasources/prometheus.yml
        mode: 0444
    networks:
      monitor:
        aliases: [dashboards]
    ports: ["3000:3000/tcp"]

networks:
  monitor:
    driver: overlay
    attachable: true

volumes:
  prometheus: {}
  grafana: {}

configs:
  prometheus:
    file: ./prometheus.yml
  datasource:
    file: ./datasource.yml
