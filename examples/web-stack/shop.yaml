# ./run replaces the words between @ signs.
x-postgres: &postgres {PGHOST: "@HOST@", PGPORT: 15432, PGDATABASE: postgres, PGDATA: "@DIR@/data/pg"}
x-password: &password {PGPASSWORD: shop-db} # from `supnode secrets put shop-db`
x-pinned: &pinned
  selector: {node: n1}
  user: "@USER@"

name: shop
children:
  - id: initdb
    <<: *pinned
    restart: transient
    command: /bin/sh
    args: [-c, 'test -f "$PGDATA/PG_VERSION" || @PG@/initdb --auth scram-sha-256 --pwfile "$FILES_DIR/password" --no-sync']
    env: *postgres
    files:
      password: {secret: shop-db}
    ready: {exit: true}
    init_timeout: 10m

  - id: db
    <<: *pinned
    after: [initdb]
    on_disconnect: keep
    command: "@PG@/postgres"
    args: [-h, "@HOST@", -k, "@DIR@/data"]
    env: *postgres
    stop_signal: SIGINT
    stop_signal_to: main
    ready: {notify: true}

  - id: cache
    <<: *pinned
    on_disconnect: keep
    port: 16379
    command: /usr/bin/redis-server
    args: [--bind, "@HOST@", --port, "${PORT}", --dir, "@DIR@/data", --supervised, systemd, --requirepass, "${SECRET:PGPASSWORD}"]
    arg_secrets: *password
    ready: {notify: true}

  - id: migrate
    <<: *pinned
    after: [db]
    restart: transient
    command: "@PG@/psql"
    args: [-c, "CREATE TABLE IF NOT EXISTS visits (id serial PRIMARY KEY, version text)"]
    env: *postgres
    secrets: *password
    ready: {exit: true}
    init_timeout: 10m

  # The dump is renamed only when it is complete, so a retry is safe.
  - id: backup
    <<: *pinned
    schedule: {cron: "30 2 * * *", time_zone: Europe/Berlin, timeout: 1h, retries: 2}
    command: /bin/sh
    args: [-c, '@PG@/pg_dump --file dump.tmp && mv dump.tmp "shop-$SUPNODE_SCHEDULED_AT.sql"']
    dir: "@DIR@/data"
    env: *postgres
    secrets: *password

  - id: web
    count: 4
    after: [db, cache, migrate]
    on_disconnect: keep
    replace_after: 30s
    port: 9001
    publish: {listen: "@HOST@:9000", nodes: [n1]} # one address for nginx, wherever the replicas run
    user: "@USER@"
    bundle: ./app
    command: /usr/bin/python3
    args: [app.py]
    env: {<<: *postgres, HOST: "@HOST@", REDIS_URL: "redis://:${PGPASSWORD}@@HOST@:16379"}
    secrets: *password
    ready: {http: "http://@HOST@:${PORT}/health"}
    update: {max_parallel: 1, min_healthy_time: 500ms}

  - id: nginx
    <<: *pinned
    after: [web]
    on_disconnect: keep
    command: /usr/sbin/nginx
    args: [-e, stderr, -p, "@DIR@/data", -c, "${FILES_DIR}/nginx.conf"]
    env: {HOST: "@HOST@"}
    files:
      nginx.conf: {from: ./nginx.conf, expand: true}
    stop_signal: SIGQUIT
    stop_signal_to: main
    ready: {tcp: "@HOST@:8080"}
