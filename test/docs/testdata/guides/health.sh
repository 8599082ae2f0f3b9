program /opt/shop/web
start_node 1
example 'name: shop' > shop.yaml
shows 'supnode ps shop'
await 'supnode logs shop/web | has "GET /health" | has "GET /alive"'
