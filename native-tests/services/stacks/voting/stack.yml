# Votes go by a queue and a worker to a database; two networks keep the pages apart from it.
version: "3"

services:
  vote:
    image: voting/vote:${VOTE_TAG:-before}
    ports:
      - 5000:80
    networks:
      - frontend
    depends_on:
      - redis
    deploy:
      replicas: 2
      update_config:
        parallelism: 2
        delay: 1s
        monitor: 1s
      restart_policy:
        condition: on-failure

  redis:
    image: redis:alpine
    ports:
      - "6379"
    networks:
      - frontend
    deploy:
      replicas: 1
      update_config: {parallelism: 2, delay: 10s}
      restart_policy: {condition: on-failure}

  worker:
    image: voting/worker
    networks:
      - frontend
      - backend
    deploy:
      mode: replicated
      replicas: 1
      labels: [APP=VOTING]
      restart_policy:
        condition: on-failure
        delay: 1s
        max_attempts: 30
        window: 120s
      placement:
        constraints: [node.role == manager]

  db:
    image: postgres:9.4
    environment:
      POSTGRES_USER: "postgres"
      POSTGRES_PASSWORD: "postgres"
    volumes:
      - db-data:/var/lib/postgresql/data
    networks:
      - backend
    deploy:
      placement:
        constraints: [node.role == manager]

  result:
    image: voting/result:before
    ports:
      - target: 80
        published: 5001
        protocol: tcp
        mode: ingress
    networks:
      - backend
    depends_on:
      - db
    deploy:
      replicas: 1
      update_config: {parallelism: 2, delay: 10s}
      restart_policy: {condition: on-failure}

networks:
  frontend:
  backend:

volumes:
  db-data:
