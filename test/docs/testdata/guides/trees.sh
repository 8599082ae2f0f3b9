start_node 1
example 'name: pool' > pool.yaml
eval "$(example 'children signal')"
await 'supnode events | grep "child_restarted.*pool/db/d2"'
test "$(supnode events | grep -c 'child_stopped.*pool/w')" = 0
shows 'supnode events'
