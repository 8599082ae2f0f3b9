version: "3.9"
include: [base/cache.yaml]

x-supnode:
  spread: zone

x-app: &app
  build:
    context: web
    target: release
    args: {RELEASE: "${RELEASE:-dev}"}
  env_file: [app.env, {path: missing.env, required: false}]
  labels: {team: shop}

services:
  db:
    extends: {file: base/common.yaml, service: hardened}
    image: postgres:${PG_VERSION}
    container_name: shop-db
    shm_size: 256mb
    stop_signal: INT
    stop_grace_period: 1m30s
    user: "70:70"
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD:?choose one}
      EMPTY:  ""
      FROM_SHELL:
      NOT_IN_SHELL:
      NUMBER: 1.50
      discovery.type: single-node
    volumes:
      - pgdata:/var/lib/postgresql/data
      - ./conf/init.sh:/docker-entrypoint-initdb.d/init.sh
      - ./backups:/backups
      - /scratch
    secrets: [tls-key]
    healthcheck:
      test: pg_isready -U "$$POSTGRES_USER"
      interval: 5s
      retries: 4
      start_period: 10s
  migrate:
    <<: *app
    entrypoint: /bin/sh -c
    command: ["migrate --to ${RELEASE:-latest} && echo '$$HOME'"]
    depends_on:
      db: {condition: service_healthy}
  web:
    <<: *app
    restart: unless-stopped
    init: true
    privileged: false
    command: serve --greeting "hello, ${WHO-world}" 'a b'
    working_dir: /app
    environment: [MODE=production, OVERRIDDEN=by environment]
    ports: ["8080:80", "127.0.0.1:8081:80"]
    links: ["db:postgres"]
    volumes:
      - ./conf:/etc/shop:ro
      - /etc/localtime:/etc/localtime:ro
      - {type: tmpfs, target: /tmp, tmpfs: {size: 1m}}
    configs: [{source: banner, target: /etc/motd}]
    ulimits: {nofile: {soft: 1024, hard: 4096}}
    healthcheck: {test: [CMD, wget, localhost]}
    depends_on:
      migrate: {condition: service_completed_successfully}
      cache: {condition: service_started}
    deploy:
      replicas: 2
      update_config: {parallelism: 1, monitor: 5s}
      placement: {constraints: [node.labels.tier == web]}
      resources:
        limits: {cpus: "0.1", memory: 512M}
        reservations: {memory: 128M}
    x-supnode:
      route: shop.example.com
      limits: {pids: 100}
  debug:
    image: busybox:${UNSET_BUT_INACTIVE}x
    profiles: [debug]
    privileged: true

volumes:
  pgdata:
secrets:
  tls-key: {environment: DB_PASSWORD}
configs:
  banner: {content: "Welcome to ${COMPOSE_PROJECT_NAME}"}
