# Follows deploy.sh and the recipes. These clusters need no upgrade step but the conversion of accounts, at the end.
visit() { command curl -fsS -m 30 --cacert root.pem --resolve shop.example.com:443:10.0.0.$1 "$2" > /dev/null; }
until [ -e upgraded ]; do
  for i in 1 2 3; do
    visit $i https://shop.example.com || echo "the shop on n$i" >> failures
    visit $i 10.0.0.$i:8000 || echo "the blog on n$i" >> failures
  done
  for port in 8001 8002 8003 8004; do curl -fsS 127.0.0.1:$port > /dev/null || echo "the recipe at $port" >> failures; done
  echo >> rounds
  sleep 0.1
done 2>> failures &
traffic=$!
pids() { for context in cluster plain; do supnode ps --context $context | awk '{print $1, $3, $4}'; done; }
before=$(pids)

PATH=$PROGRAMS:$NEW_PATH
for dir in cluster plain; do
  supnode nodes upgrade --context $dir --dir $dir
  supnode cluster upgrade --context $dir
  supnode cluster show --context $dir | grep -E '^version +13'
done
test "$(pids)" = "$before"
bank nodes upgrade --context bank --dir bank
bank cluster upgrade --context bank
bank_demo | has 'was 12000 cents, and is 12000 cents'

# The unchanged files restart nothing.
supnode apply --context cluster shop.yaml blog/compose.yaml
supnode apply db.yaml go.yaml python.yaml node.yaml nginx.yaml
diff <(pids) <(echo "$before")
touch upgraded
wait $traffic
echo "$(wc -l < rounds) rounds of 10 requests"
[ ! -s failures ] || { cat failures; false; }

shop_curl -sS https://shop.example.com | has 'orders: 1'
supnode exec --context cluster blog/store -- cat /data/file < /dev/null | has comment
sql 'select * from orders' | has 4711
supnode backups run --context cluster shop/pgdata

# A database keeps its numbered account until the step "The same account on every host".
for step in 'systemctl restart supnode:supnode-app' \
  'systemctl stop supnode; /usr/share/supnode/setup-accounts --convert; systemctl start supnode:supnode-2'; do
  on 4 sh -ec "${step%:*}"
  await 'sql "select * from orders" | has 4711'
  supnode exec db/main -- sh -c 'cat ~/.pgpass' < /dev/null | has sesame
  supnode exec db/main -- id -un < /dev/null | has "${step##*:}"
done
for port in 8001 8002 8003 8004; do await "curl -f 127.0.0.1:$port"; done
echo passed
