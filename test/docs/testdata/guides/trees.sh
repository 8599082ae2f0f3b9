start_node 1
example 'name: pool' | sed -E 's/behavior: \w+/command: sleep, args: [1000]/' > pool.yaml
supnode apply --watch 0 pool.yaml
supnode children signal pool/db/d1 KILL
await 'supnode events | grep "child_restarted.*pool/db/d2"'
test "$(supnode events | grep -c 'child_stopped.*pool/w')" = 0
