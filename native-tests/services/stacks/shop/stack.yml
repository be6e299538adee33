# A web application with its database and cache.
version: "3.8"

x-logging: &logging
  driver: json-file
  options: {max-size: "10m", max-file: "3"}

services:
  web:
    image: shop/web:${WEB_TAG:-1.0}
    depends_on:
      - db
      - cache
    ports:
      - "8080:80"
    environment:
      DB_PASSWORD_FILE: /run/secrets/db_password
    secrets:
      - db_password
    networks:
      - frontend
      - backend
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://localhost/?health"]
      interval: 1s
      timeout: 5s
      retries: 5
      start_period: 20s
    logging: *logging
    deploy:
      replicas: 2
      update_config: {parallelism: 1, order: start-first, failure_action: rollback, monitor: 1s}
      restart_policy: {condition: on-failure, delay: 1s}

  db:
    image: postgres:16-alpine
    environment:
      - POSTGRES_USER=shop
      - POSTGRES_DB=shop
      - POSTGRES_PASSWORD_FILE=/run/secrets/db_password
    secrets:
      - source: db_password
        mode: 0400
    volumes:
      - db-data:/var/lib/postgresql/data
    networks:
      - backend
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U $${POSTGRES_USER}"]
      interval: 1s
      timeout: 5s
      retries: 5
    logging: *logging
    deploy:
      placement:
        constraints: [node.hostname == node1]

  cache:
    image: redis:7-alpine
    command: redis-server --save 60 1 --loglevel warning
    networks:
      - backend
    healthcheck:
      test: redis-cli ping | grep PONG
      interval: 1s
    deploy:
      resources:
        limits: {cpus: "0.50"}

networks:
  frontend:
  backend:
    driver: overlay
    internal: true

volumes:
  db-data:

secrets:
  db_password:
    file: ./db_password.txt
