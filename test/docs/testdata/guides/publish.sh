program /opt/shop/db /opt/shop/web
for i in 1 2; do start_node $i 'publish: {allow: [0.0.0.0]}'; done
example 'name: shop' > shop.yaml
shows 'supnode status'
await 'curl -s 127.0.0.1:6379 | has db'
await 'curl -s 127.0.0.1:80 | has web.4 | has "PROXY TCP4"'
supnode stop shop

echo '{name: shop, children: [{id: web, command: /opt/shop/web, port: 8000, count: 2}]}' | supnode apply --watch 0 -
# The tests of cli run Prometheus itself.
curl -sS "$(example 'scrape_configs' | sed -n "s#.*url: https://10.0.0.1:8101#$SUPNODE_ADDR#p")" | has 127.0.0.1:8001
