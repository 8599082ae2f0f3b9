mount -n -t tmpfs tmpfs /opt
for name in db web exporter; do script_at /opt/shop/$name 'echo "$@"; exec sleep 1000'; done
start_node 1
start_node 2
example 'name: shop' > shop.yaml
shows 'supnode ps shop'
for node in n1 n2; do supnode ps --node $node | has shop/web; done

example 'per_node' | sed 's#/usr/bin/prometheus-node-#/opt/shop/#' > host.yaml
supnode apply host.yaml
supnode ps host | has exporter@n1 | has exporter@n2
await 'supnode logs host | has --web.listen-address=:9100'
