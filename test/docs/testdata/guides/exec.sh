program /opt/app/worker
start_node 1
echo example | supnode secrets put app-key
# Limits need a delegated cgroup v2, which few test machines have. TestLimitsAreEnforced covers them.
example 'name: app' | grep -v limits: > app.yaml
shows 'supnode ps app'
await 'supnode logs app/worker | has "--queue a"'
supnode exec app/worker -- printenv API_KEY | has example
supnode stop app

example 'export TOKEN' > db.env
script_at save "$(example '/checkpoint')"'
echo "read [$last]"'
cat > shop.yaml << END
name: shop
children:
  - {id: db, command: /opt/app/worker, port: 8000, ready: {http: /}, env_file: $PWD/db.env}
  - {id: reader, command: sh, args: [-c, '. $PWD/save; exec sleep 1000'], env: {next: 42}}
END
supnode apply --watch 0 shop.yaml
supnode exec shop/db -- printenv TOKEN GREETING OPTIONS KEY | has 'abc$123
say "hi"
--one   --two
quoted values
may span lines'

await 'supnode logs shop/reader | has "read []"'
supnode restart shop/reader
await 'supnode logs shop/reader | has "read [42]"'

example 'supnode stop' > commands
for line in 1 2; do
  eval "$(sed -n ${line}p commands)" | has stopped
  supnode children restart shop/db
done
eval "$(sed -n 3p commands)"
await 'supnode logs shop/db | has "got HUP"'
