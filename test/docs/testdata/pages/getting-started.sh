## and start three *nodes*
block > dev.log 2>&1 &
dev=$!
await 'has Ctrl-C < dev.log'
await 'supnode cluster set lease_ttl=20s' # for a busy machine
await '[ "$(supnode nodes list | grep -cw up)" = 3 ]'
## shows its output
(
  supnode() { [ "$1" != logs ] || await 'command supnode logs web | has hello'; command supnode "$@"; }
  block
)
## with the PID of `pool/w1`
kill -9 "$(supnode ps | awk '$1 == "pool/w1" {print $4}')"
await 'supnode events pool | has child_restarted'
block
## with the PID of n2
kill -9 "$(awk '$1 == "n2" {print $2}' dev.log)"
await "supnode ps pool | grep 'w2.*running.*node_down'"
block
kill "$(pgrep -P $dev)"
wait
