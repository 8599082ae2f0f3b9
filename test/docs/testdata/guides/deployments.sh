program dist/web
script_at dist/migrate 'echo migrated'
start_node 1
example 'min_healthy_time' | sed 's/min_healthy_time: 10s/min_healthy_time: 100ms/' > shop.yaml
supnode apply shop.yaml
await 'supnode logs shop/migrate | has migrated'
await 'supnode logs shop/web.2 | has "--port 8001"'
await 'curl -s 127.0.0.1:8080 | has web.4'

# A job that names the web servers in "after" runs last, and its failure leaves them on the new version.
release() {
  supnode apply --watch 0 - << END
name: blog
children:
  - {id: web, count: 2, command: /bin/sleep, args: [$1]}
  - {id: announce, after: [web], command: $2, args: [$1], restart: transient, ready: {exit: true}, init_timeout: 1m}
END
}
release 1000 /bin/echo
if release 2000 /bin/false; then exit 1; fi
[ "$(supnode ps blog | grep -c 'web.*running')" = 2 ]
supnode sup export blog | has 2000
