needs curl
needs /usr/bin/caddy
program /opt/shop/web
start_node 1 'routes: {http: ":80", https: ":443", acme: {directory: self-signed}}'
example 'id: notice' > maintenance.yaml
sed '/id: notice/,$d; s/publish: .*/route: shop.example.com/' maintenance.yaml > shop.yaml
get() { curl -sSik --noproxy '*' --connect-to ::127.0.0.1: https://shop.example.com/cart; }
pids() { supnode show shop/web.1 -o json | grep '"pid"'; }
supnode apply shop.yaml
await 'get | has web.'
before=$(pids)

shows 'apply maintenance.yaml'
await 'get | has "back soon"'
for _ in {1..20}; do get | has 429; done
await 'curl -s 127.0.0.1:8000 | has web.'
supnode status | has 'to shop/notice' | exits 1 grep -E 'critical|[1-9][0-9]* of [0-9]+ requests failed'

shows 'apply shop.yaml'
await 'get | has web.'
test "$(pids)" = "$before"
