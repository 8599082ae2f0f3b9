# Causes each symptom of operating/troubleshooting.md on three servers.
set +o pipefail # most of the page's commands fail, and only their output counts
shows 'supnode nodes list'

printf 'node: {name: n1, data_dir: n1}\nrpc:\n  listn: 127.0.0.1:7101\n' > supnode.yaml
eval "$(example 'config check' | sed s,/etc/supnode/,,)" 2>&1 | fits "$(example 'listn' | sed s,/etc/supnode/,,)"

for i in 1 2 3; do
  cat > "n$i.yaml" << END
node: {name: n$i, data_dir: n$i}
cluster:
  lease_ttl: 10s
  servers: [{name: n1, addr: 127.0.0.1:7101}, {name: n2, addr: 127.0.0.1:7102}, {name: n3, addr: 127.0.0.1:7103}]
admin: {listen: 127.0.0.1:810$i}
exec: {enabled: true, allow: [/opt/shop/*, /bin/*, /usr/**]}
END
  supnode start --config "n$i.yaml" 2> "n$i.log" &
  pids[i]=$!
done
await 'supnode nodes list | grep -cw up | has 3'

mount -n -t tmpfs tmpfs /opt
script_at /opt/shop/web 'test -n "$DATABASE_URL" && exec sleep 1000; echo DATABASE_URL is not set; exit 1'
script_at /opt/new/web 'exec sleep 1000'
script_at /opt/shop/worker 'until test -e /opt/outage; do sleep 0.2; done; echo cannot connect to the database; exit 1'
cat > good.yaml << 'END'
name: shop
selector: {node: n1}
children:
  - {id: web, command: /opt/shop/web, env: {DATABASE_URL: db}, ready: {after: 3s}}
  - {id: worker, command: /opt/shop/worker, backoff: {}}
  - {id: mail, command: /bin/sleep, args: [1000], selector: {node: n3}}
END
supnode apply --watch 0 good.yaml
echo '{name: reports, restart_intensity: {max_restarts: 3}, children: [{id: worker, command: /opt/shop/worker}]}' | supnode apply --watch 0 -

sed s,/opt/shop/web,/opt/new/web, good.yaml > shop.yaml
shows 'apply --dry-run'
sed s/DATABASE_URL/DB_URL/ good.yaml > shop.yaml
shows 'apply shop.yaml'

touch /opt/outage
crashing() { shows 'show shop/worker'; }
await crashing
stopped() { shows 'show reports'; }
await stopped
supnode rm reports
rm /opt/outage

echo 'clutser: {}' >> n1.yaml
shows 'nodes restart n1'

kill -9 "${pids[3]}"
down() { shows 'supnode status'; }
await down
pending() { shows 'ps shop/mail'; }
await pending
shows 'supnode events'

kill -9 "${pids[2]}"
leaderless() { shows 'raft peers'; }
await leaderless
