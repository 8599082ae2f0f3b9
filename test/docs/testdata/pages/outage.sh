## Every host now answers
await 'curl -f 10.0.0.1:8080 && curl -f 10.0.0.2:8080 && curl -f 10.0.0.3:8080'
block
## Change `GREETING`
sed -i 's/GREETING: hello/GREETING: welcome/' hello.yaml
block
## disconnect it from the network
ip link set cable3 nomaster
await "supnode nodes list | grep 'n3 *down'"
block
## Now disconnect n2
ip link set cable2 nomaster
await 'curl -s --cacert cluster/ca.pem https://10.0.0.1:8101/metrics -H "Authorization: Bearer $(cat cluster/admin.token)" |
  grep -x "supnode_lease_remaining_seconds 0"'
block
## Start or reconnect both
ip link set cable2 master lan
ip link set cable3 master lan
# A rebalance plans only once, so it needs all nodes and replicas, and n3 must have stopped its replaced copy.
await '[ "$(supnode nodes list | grep -cw up)" = 3 ] && n3=$(supnode nodes show n3) && [[ $n3 != *orphan* ]] && supnode wait hello'
block
## After a few seconds, n3
await "supnode ps | grep 'running *n3'"
block
await 'curl -f --cacert cluster/ca.pem https://10.0.0.1:8101/readyz' # monitoring.md follows
