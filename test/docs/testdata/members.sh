# Follows hosts.sh. TestOperations looks here for the commands of the manual.
trap 'echo "failed: $BASH_COMMAND"' ERR
voters() { supnode servers list | awk '$3 ~ /leader|follower/ && $4 == "up" { print $1 "=" $2 }' | sort | xargs; }
context() { grep -o '10\.0\.0\.[0-9]*' "$SUPNODE_CONFIG_DIR/contexts.yaml" | sort | xargs; }

# The first host is known by an alias with a user of its own.
on 1 sh -c 'echo "admin:*:0:0::/root:/bin/sh" >> /etc/passwd; ip address add 10.0.0.11/24 dev eth0'
printf 'Host web1\n  HostName 10.0.0.11\n  User admin\n' >> ssh_config
supnode init --ssh n1=web1 | has 'n1 (admin@web1)' | has 'server at 10.0.0.11:7101'
echo sesame | supnode secrets put password

# It loses that address. One command corrects this and adds two agents, of which one is then reinstalled.
on 1 ip address delete 10.0.0.11/24 dev eth0
supnode init --ssh n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3 2>&1 | has 'does not answer' | has 'n1 is the only server'
supnode status | has 'n1: it is the only server'
on 3 sh -c 'systemctl stop supnode; rm -r /etc/supnode /var/lib/supnode'
supnode init --ssh n3=10.0.0.3 | has 'replace the lost agent'
test "$(context)" = 10.0.0.1

# A typo on the last host is found before the first one is changed.
on 3 sed -i '$a logg: {}' /etc/supnode/supnode.yaml
exits 1 supnode init --ssh --server n2=10.0.0.2 n3=10.0.0.3 | has 'n3: /etc/supnode/supnode.yaml:' | has 'No host was changed'
on 3 sed -i '$d' /etc/supnode/supnode.yaml

# The promotion of the agents keeps the commands and the edits.
supnode run nap --node n2 --on-disconnect keep -- sleep 1000
nap=$(on 2 pgrep -x sleep)
on 2 sh -c 'echo "log: {level: info}  # edited" >> /etc/supnode/supnode.yaml'
supnode init --ssh --server n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3
await 'voters | has "n1=10.0.0.1:7101 n2=10.0.0.2:7101 n3=10.0.0.3:7101"'
test "$(on 2 pgrep -x sleep)" = "$nap"
on 2 grep edited /etc/supnode/supnode.yaml
supnode status | exits 1 grep -E 'only server|cluster.servers'

# A server is lost, and a host at another address takes its name once it has been released.
power_off 2
boot 4
exits 1 supnode init --ssh n2=10.0.0.4 | has 'supnode nodes release n2' | has 'No host was changed'
supnode init --ssh --dry-run n1=10.0.0.1 2>&1 | has 'the server n2 is down'
supnode status | has 'supnode nodes release n2`, then `supnode init --ssh n2=ADDR`'
supnode nodes release n2
supnode init --ssh n1=10.0.0.1 n2=10.0.0.4 n3=10.0.0.3 | has 'replace the lost server'
await 'voters | has "n1=10.0.0.1:7101 n2=10.0.0.4:7101 n3=10.0.0.3:7101"'
test "$(context)" = '10.0.0.1 10.0.0.3 10.0.0.4'

# A node that is up moves only if the user agrees, and if the others reach its new address.
on 3 ip address add 10.0.0.33/24 dev eth0
exits 2 supnode init --ssh n3=10.0.0.33 | has 'add --yes' | has 'No host was changed'
on 1 ip neighbour replace 10.0.0.33 lladdr 02:00:00:00:00:33 dev eth0 # nothing answers there
exits 1 supnode init --ssh --yes n3=10.0.0.33 | has 'n1 cannot connect to n3 at 10.0.0.33:7101: no answer'
on 1 ip neighbour delete 10.0.0.33 dev eth0
on 3 test ! -e /run/supnode-restart-pending

# The same holds if only this machine cannot reach the cluster.
ip rule add dport 8101 prohibit
exits 2 supnode init --ssh n3=10.0.0.33 2>&1 | has 'does not answer' | has 'n3 is up at 10.0.0.3:7101' | has 'add --yes'
ip rule delete dport 8101 prohibit
exits 1 grep -r 10.0.0.33 cluster

# An address that was edited on the host takes effect at the next start. The host is no former one, although it lacks its old address.
on 3 sh -ec 'cp -p /etc/supnode/supnode.yaml /root; sed -i s/10.0.0.3:/10.0.0.33:/ /etc/supnode/supnode.yaml'
on 3 sh -ec 'ip address flush dev eth0; ip address add 10.0.0.33/24 dev eth0; ip route add local 10.0.0.3 dev eth0'
supnode init --ssh --dry-run n3=10.0.0.33 2>&1 | has 'systemctl restart supnode'
on 3 touch -r /root/supnode.yaml /etc/supnode/supnode.yaml # as if the last restart in place had loaded this file
exits 1 supnode init --ssh --dry-run n3=10.0.0.33 | has 'appears to be its former one'
on 3 sh -ec 'cp -p /root/supnode.yaml /etc/supnode; ip route delete local 10.0.0.3 dev eth0'

# A server moves to another address. The first attempt fails after it has changed the files.
on 3 sh -ec 'ip address flush dev eth0; ip address add 10.0.0.33/24 dev eth0; echo "PATH=/root:\$PATH" > /root/.bashrc'
printf '#!/bin/sh\n[ $1 != restart ] && exec /usr/bin/systemctl "$@"\n' | on 3 install /dev/stdin /root/systemctl
exits 1 supnode init --ssh --yes n3=10.0.0.33 | has 'did not start'
on 3 rm /root/systemctl
supnode init --ssh n1=10.0.0.1 n2=10.0.0.4 n3=10.0.0.33 --yes
await 'voters | has "n1=10.0.0.1:7101 n2=10.0.0.4:7101 n3=10.0.0.33:7101"'
test "$(context)" = '10.0.0.1 10.0.0.33 10.0.0.4'

# A second machine needs only the keys, and the cluster no longer needs its first host.
export SUPNODE_CONFIG_DIR=$PWD/second
rm -r cluster/n[123]*
supnode init --ssh n1=10.0.0.1 n2=10.0.0.4 n3=10.0.0.33 | grep -c 'nothing to change' | has 3
power_off 1
await 'supnode secrets list | has password'

# Without a quorum no node is up, so a move needs no consent.
power_off 4
on 3 ip address add 10.0.0.3/24 dev eth0
supnode init --ssh --dry-run n3=10.0.0.3 | has 'restart the node and its children' | exits 1 grep 'is up at'
echo passed
