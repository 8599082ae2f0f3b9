# Two nodes shut down together, and have 30 s. Each worker runs behind a shell.
for i in 1 2; do
  NODE_KEYS='shutdown_timeout: 30s' start_node $i
  nodes+=($!)
done
script_at work 'trap "$2" TERM; touch $1.up; while :; do sleep 0.1; done'
child() { echo "{id: $1, selector: {node: $2}, dir: $PWD, shutdown_timeout: 24s, command: /bin/sh, args: [-c, \"./work $1 '$3'; true\"]}"; }
cat > apps.yaml << END
{name: mail, children: [$(child worker n2 'until [ -e saved ]; do sleep 0.1; done; touch finished; exit')]}
---
{name: shop, children: [$(child db n1 'sleep 0.2; touch saved; exit'), $(child stubborn n2 :)]}
END
supnode apply --watch 0 apps.yaml
await 'test -e worker.up -a -e db.up -a -e stubborn.up'

# The database on n1 follows a helper on n2 that never exits. It must still get time to save, and so must the other app's worker.
kill "${nodes[@]}"
wait "${nodes[@]}"
test -e saved -a -e finished
grep 'killed leftover' n2.log | has shop/stubborn
