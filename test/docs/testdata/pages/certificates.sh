## warns 30 days before
supnode run nap -- sleep 1000 > /dev/null 2>&1
started=$(pids 1 2 3)
age_nodes 479h 1 2 3
await_reporting warning 'n1 n2 n3'
block
## Go to the directory
block
await_sound
## Then install them
block
await_sound
for i in 1 2 3; do
  on $i cmp /etc/supnode/n$i.pem - < cluster/n$i/n$i.pem
  on $i cmp /etc/supnode/ca.pem - < cluster/ca.pem
done
## After the expiry, the CLI cannot connect
age_nodes 20s 1 2 3
await_reporting critical 'n1 n2 n3'
await_expiry
exits 1 block
## First check the time
block
await_sound
## Create a CA and new keys
# The last section repeats these steps.
keep() { eval "$1() $(declare -f block | tail -n +2)"; }
keep create_ca
block
## Append the new CA
keep append_ca
loads() { on $1 journalctl -u supnode -o cat | grep -c 'rpc.tls reloaded'; }
# reloading COMMAND runs a step, and waits until each node has loaded its files again.
reloading() {
  local i before=([1]=$(loads 1) $(loads 2) $(loads 3))
  "$@"
  for i in 1 2 3; do await "[ \$(loads $i) -gt ${before[i]} ]"; done
}
reloading block
## Replace the key and the certificate
keep replace_keys
reloading block
## A context keeps its own copy
keep save_context
block
await_sound
## Then leave only
keep remove_ca
reloading block
await_sound
## Put the new files into
exits 1 supnode init --ssh n1=10.0.0.1 | has 'has been replaced' > /dev/null
block
supnode init --ssh n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3 | grep -c 'nothing to change' | has 3 > /dev/null
## First copy the secrets key
echo sesame | supnode secrets put password > /dev/null
boot 4
rm -r cluster
exits 2 supnode init --ssh n4=10.0.0.4 | has 'If it is lost, rebuild it' > /dev/null
rm -r "$SUPNODE_CONFIG_DIR"
exits 1 supnode init --ssh n1=10.0.0.1 n4=10.0.0.4 | has 'If it is lost, rebuild it' > /dev/null
block
## No host has the CA's key
{ create_ca; reloading append_ca; reloading replace_keys; save_context; await_sound; reloading remove_ca; } > /dev/null
block
## so that it records their logins
await_sound
block
[ "$(pids 1 2 3)" = "$started" ]
supnode events nap | exits 1 grep -E 'restarted|migrated'
supnode init --ssh --server n4=10.0.0.4 2>&1 | has 'n4 is a server'
on 1 cat /etc/supnode/secrets.key | on 4 cmp /etc/supnode/secrets.key -
