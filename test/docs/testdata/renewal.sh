# Follows aging.sh. Renewals meet agents, a revoked host, a wrong clock and a missing key.
servers='n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3'
certificate() { on $1 sha256sum /etc/supnode/n$1.pem; }
keys() { local i; for i; do on $i sh -c "sha256sum /etc/supnode/*key.pem*"; done; }
# lie NUMBER PROGRAM SCRIPT changes what a program tells init on a host.
lie() { printf '#!/bin/sh\n%s\n' "$3" | on $1 install /dev/stdin /root/$2; on $1 sh -c 'echo "PATH=/root:\$PATH" > /root/.bashrc'; }

# One small server reduces the event history of all hosts, including one that is added later.
on 2 sh -ec 'echo "MemTotal:        1000000 kB" > /run/meminfo; mount --bind /run/meminfo /proc/meminfo'
supnode init --ssh $servers n4=10.0.0.4
on 2 umount /proc/meminfo
supnode init --ssh n5=10.0.0.5
for i in 1 2 3 4 5; do on $i grep 'event_history: 8MiB' /etc/supnode/supnode.yaml; done
supnode cluster show | grep event_history | has 8MiB
first_keys=$(keys 1 2 3 4 5)

on 5 systemctl stop supnode
await 'supnode nodes rm n5 --revoke'
age_nodes 100h 1 2 3 4 5
await_reporting critical 'n1 n2 n3 n4'
before=$(certificate 1) revoked=$(certificate 5)

# Neither a dry run, a missing key nor a wrong clock changes the certificate.
supnode init --ssh --dry-run n1=10.0.0.1 2>&1 | has 'renew its certificate'
mv cluster/ca-key.pem .
exits 1 supnode init --ssh n1=10.0.0.1 | has "the CA's key is needed"
mv ca-key.pem cluster
lie 1 date 'exec /usr/bin/date -d "3 years" "$@"'
exits 1 supnode init --ssh n1=10.0.0.1 | has "the host's clock shows" | has "this machine's shows"
on 1 rm /root/date
[ "$(certificate 1)" = "$before" ]

# The revoked host gets nothing, even after tls renew. The others are renewed or named.
supnode tls renew --dir cluster n5
exits 1 supnode init --ssh n1=10.0.0.1 n5=10.0.0.5 | has 'n5: its certificate is revoked' | has 'still need new certificates: n2, n3, n4;'
await_reporting critical 'n2 n3 n4'
[ "$(certificate 5)" = "$revoked" ]

# Without hosts, the revoked one is not even asked. A host that is down does not stop the others.
echo 'exit 1' | on 2 tee /root/.bashrc > /dev/null
exits 1 supnode init --ssh | has 'n2 (root@10.0.0.2)' | exits 1 grep n5
await_reporting critical n2
on 2 rm /root/.bashrc
logins=$(on 2 journalctl -o cat | grep -c 'Accepted publickey')
supnode init --ssh | has 'up to date'
on 2 journalctl -o cat | grep -c 'Accepted publickey' | has $((logins + 1))
await_sound

# Everything expires. Without the key, the command fails at once. With it, it also starts the nodes that have stopped.
age_ca 20s 1 2 3 4
await_reporting critical 'n1 n2 n3 n4'
await_expiry
mv cluster/ca-key.pem .
exits 1 supnode init --ssh $servers | has 'no certificate was renewed' | exits 1 grep recovery.md
mv ca-key.pem cluster
for i in 4 3 2 1; do on $i systemctl kill --signal KILL supnode; done
exits 1 supnode init --ssh $servers n4=10.0.0.4 n5=10.0.0.5 | has 'n4 (root@10.0.0.4): set it up when the cluster answers' |
  has 'n5: its certificate is revoked' | has 'The other nodes are up'
await_sound
supnode nodes list | grep -cw up | has 4
[ "$(certificate 5)" = "$revoked" ]
[ "$(keys 1 2 3 4 5)" = "$first_keys" ]
supnode init --ssh $servers n4=10.0.0.4 2>&1 | grep -c 'nothing to change' | has 4

# A server that has not joined gets the key of the cluster, and keeps its own as a backup.
echo sesame | supnode secrets put password
head -c 32 /dev/urandom | base64 | on 4 install -m 600 /dev/stdin /etc/supnode/secrets.key
supnode init --ssh --server n4=10.0.0.4 2>&1 | has 'replace its secrets key' | has 'n4 is a server'
on 4 cat /etc/supnode/secrets.key | cmp - cluster/secrets.key
on 4 ls /etc/supnode/secrets.key.~1~
echo passed
