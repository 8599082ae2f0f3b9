# Follows aging.sh and the tutorial up to its first order. The operator does only what supnode advises.
db=$(supnode ps shop | awk '$1 == "shop/db" { print substr($3, 2) }')
other=$((db % 3 + 1)) # its restart does not interrupt the database
visit() { command curl -fsS --max-time 30 --cacert root.pem --resolve shop.example.com:443:10.0.0.$db https://shop.example.com; }
await_app() { await '[ "$(supnode ps shop | grep -c " running ")" = 4 ] && visit | has "orders: 1"'; }

# follow_advice runs the command that its input advises.
follow_advice() {
  local advice
  advice=$(grep -o 'run `[^`]*`' | sort -u | cut -d '`' -f 2)
  [ "$advice" = 'supnode init --ssh' ]
  $advice 2>&1 | has 'are up to date' > init.log || { cat init.log; false; }
  cat init.log
  await_sound
}

# renew_in_time AGE_FUNCTION renews in the last minute, and restarts a server once the old certificates have expired.
renew_in_time() {
  local started end=$((SECONDS + 60)) visitor
  await_app
  started=$(pids 1 2 3)
  rm -f enough
  until [ -e enough ]; do visit || echo 'request failed'; sleep 0.1; done > visits.log 2>&1 &
  visitor=$!
  "$1" 60s 1 2 3
  await_reporting critical 'n1 n2 n3'
  supnode status | grep critical | follow_advice
  [ "$(pids 1 2 3)" = "$started" ]
  await "[ \$SECONDS -gt $((end + 5)) ]"
  on $other systemctl restart supnode
  await_sound
  await_app
  touch enough
  wait $visitor
  grep -c 'orders: 1' visits.log
  exits 1 grep -v 'orders: 1' visits.log
}

# renew_too_late AGE_FUNCTION notices the expiry only when a server does not start again.
renew_too_late() {
  "$1" 20s 1 2 3
  await_reporting critical 'n1 n2 n3'
  await_expiry
  exits 1 on $other systemctl restart supnode
  on $other journalctl -u supnode -n 20 -o cat | has 'supnode init --ssh' > /dev/null
  exits 1 supnode status | follow_advice
  await_app
  on $db systemctl restart supnode
  await_sound
  await_app
}

renew_in_time age_nodes
renew_too_late age_nodes
renew_in_time age_ca
has 'CI and your colleagues need' < init.log
renew_too_late age_ca
echo passed
