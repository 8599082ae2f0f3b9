# Follows the tutorial of the last release, with its CLI.
mkdir blog
echo 'first post' > blog/index.html
cat > blog/compose.yaml << 'END'
name: blog
services:
  web:
    image: registry.example.com/shop/web:2.1
    command: python3 -m http.server -d /site 8000
    restart: always
    ports: ["8000:8000"]
    volumes: ["./index.html:/site/index.html:ro"]
    deploy: {replicas: 2}
  store:
    image: registry.example.com/shop/web:2.1
    command: sleep 10000
    restart: always
    volumes: ["data:/data"]
volumes: {data: {}}
END
supnode apply blog/compose.yaml
supnode exec blog/store -- sh -c 'echo comment > /data/file' < /dev/null

# A Go program with keys has a cluster of its own.
bank init --ssh --dir bank n5=10.0.0.5
bank_demo() { on 5 env SUPNODE_ADDR=unix:/run/supnode/admin.sock supnode demo; }
bank_demo | has 'is 6000 cents'

# A cluster without containers runs PostgreSQL as a command, and then the recipes.
supnode init --ssh --dir plain n4=10.0.0.4
supnode context use plain
postgres=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
cat > db.yaml << END
name: db
children:
  - id: main
    command: /bin/sh
    args: [-ec, 'test -e PG_VERSION || $postgres/initdb -N -U postgres .; exec $postgres/postgres -D . -k /tmp']
    dir: \${VOLUME:data}
    volumes: [data]
    ready: {command: [$postgres/pg_isready, -h, /tmp]}
END
supnode apply db.yaml
sql() { supnode exec db/main -- "$postgres/psql" -h /tmp -U postgres -Atc "$1" < /dev/null; }
sql 'create table orders as select 4711'
supnode exec db/main -- sh -c 'umask 077; echo sesame > ~/.pgpass' < /dev/null
eval "shop_$(declare -f curl)"
curl() { on 4 curl "$@"; }
echo passed
