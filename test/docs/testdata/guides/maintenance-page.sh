needs curl
program /opt/shop/web
ip address add 192.0.2.7/32 dev lo
start_node 1 'routes: {http: ":80", https: ":443", acme: {directory: self-signed}}'
get() { curl -sSik --noproxy '*' --connect-to ::127.0.0.1: "$@" https://shop.example.com/cart; }
echo '{name: shop, children: [{id: web, command: /opt/shop/web, route: shop.example.com}]}' | supnode apply -
await 'get | has web'

shows 'maintenance on'
for _ in {1..20}; do get | has 503 | has 'back at 14:00' > /dev/null; done
get --interface 192.0.2.7 | has /cart
supnode status | has 'in maintenance' | exits 1 grep -E 'critical|requests failed'
shows 'maintenance off'
get | has /cart

supnode stop shop
await 'get | has 503 | has "not running"'
