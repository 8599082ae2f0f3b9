# Runs the README's first command, and kills the leader as it suggests. It prints nothing unless it fails.
go run ./cmd/supnode dev > dev.log 2>&1 &
await 'has "kill the leader" < dev.log'
eval "$(grep 'export SUPNODE_TOKEN' dev.log)" # only without sock_diag
curl -fsS -o /dev/null "$(sed -n 's/^Dashboard: //p' dev.log)"
kill -9 "$(awk '/kill the leader/ { print $3 }' dev.log)"
await 'has child_migrated < dev.log && has node_joined < dev.log'
await 'supnode nodes list | grep -cw up | has 3'
pkill -f '^/.*/supnode dev$'
wait $!
[ "$(grep -c 'restarting in' dev.log)" = 1 ] || cat dev.log # no other node has exited
unset SUPNODE_TOKEN
