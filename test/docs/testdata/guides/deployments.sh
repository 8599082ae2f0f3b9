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

# A second rollback undoes the first.
release 3000 /bin/echo
supnode rollback --watch 0 blog
supnode sup export blog | has 1000
supnode rollback --watch 0 blog
supnode sup export blog | has 3000

# A job that has not changed runs again on request.
runs() { supnode logs blog/announce | grep -c 3000; }
before=$(runs)
supnode restart blog/announce
await '[ "$(runs)" -gt $before ]'

# A stopped child stays down, even if a deploy changes it.
supnode stop shop/web
supnode apply --watch 0 shop.yaml
supnode ps shop/web.1 | has stopped
sed 's/port: 8000/port: 8010/' shop.yaml | supnode apply --watch 0 - 2>&1 | has 'supnode restart shop/web.1'
supnode ps shop/web.1 | has stopped
supnode restart shop/web.1
