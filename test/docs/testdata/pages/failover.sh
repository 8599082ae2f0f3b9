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
await "supnode nodes list | grep 'n3 *up'"
block
## After a few seconds, n3
await "supnode ps | grep 'running *n3'"
block
