program /opt/shop/db /opt/shop/web
start_node 1
supnode apply --watch 0 - << 'END'
name: shop
children:
  - {id: db, command: /opt/shop/db, port: 5432}
  - {id: web, command: /opt/shop/web, port: 8000, count: 2}
  - {id: cache, command: /opt/shop/db, port: 6379, names: [primary]}
END
# Another network namespace is the reader's machine.
example 'supnode forward' > commands
export -f await has no_node_crashed
SUPNODE_ADDR=unix:$PWD/n1.sock unshare --net bash -eu << 'END'
ip link set lo up
for line in 1 2 3; do eval "$(sed -n ${line}p commands)" 2>> forward.log & done
await 'curl -s 127.0.0.1:5432 | has db'
await 'curl -s 127.0.0.1:8080 | has web.2'
await 'curl -s 127.0.0.1:6379 | has cache'
END
