script_at dist/web 'cat "$2/logo"; exec sleep 1000'
install -D -m 644 <(echo the logo) dist/assets/logo
start_node 1
example 'name: shop' > shop.yaml
shows 'bundles list'
await 'supnode logs shop/web | has "the logo"'
