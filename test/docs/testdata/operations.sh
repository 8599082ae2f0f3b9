# Runs every command of the pages that TestOperations lists, on hosts n1 to n5 and a1. Each host has an
# address, a disk at /var/lib/supnode, and a stub systemctl that starts and stops its supnode.
set -eu -o pipefail
mount -t tmpfs tmpfs /var/lib
mkdir /var/lib/supnode bin
export HOSTS=$PWD PATH=$PWD/bin:$PATH
export SUPNODE_ADDR=http://127.0.0.1:8101,http://127.0.0.1:8102,http://127.0.0.1:8103,http://127.0.0.1:8104,http://127.0.0.1:8105

cat > bin/systemctl <<'END'
#!/bin/bash
host=$HOSTS/$HOST
[ "$1" = start ] || { kill "$(cat "$host.pid")"; while kill -0 "$(cat "$host.pid")"; do sleep 0.1; done; } 2> /dev/null
[ "$1" = stop ] || { supnode start --config "$host.yaml" >> "$host.log" 2>&1 & echo $! > "$host.pid"; }
END
chmod +x bin/systemctl

on() { # HOST COMMAND…
  echo "$1 \$ ${*:2}" >&2
  case "${*:2}" in "supnode servers add "* | "supnode servers replace "*) set -- "$@" --timeout 3m ;; esac # on a busy machine
  HOST=$1 unshare --mount bash -c 'mount --bind "$HOSTS/$HOST" /var/lib/supnode; exec "$@"' - "${@:2}"
}
host() { # NAME NUMBER NET: write its config file
  [ -d "$1" ] || { mkdir -m 700 "$1"; }
  ip addr add "10.0.$3.$2/32" dev lo
  cat > "$1.yaml" <<END
node: {name: $1, data_dir: /var/lib/supnode}
cluster:
  servers: [{name: n1, addr: "10.0.$3.1:7101"}, {name: n2, addr: "10.0.$3.2:7101"}, {name: n3, addr: "10.0.$3.3:7101"}]
  fast_failover: refused
  lease_ttl: 9s # the manual raises it to 10s
rpc: {listen: "10.0.$3.$2:7101", tls: {ca: cluster/ca.pem, cert: cluster/$1.pem, key: cluster/$1-key.pem}}
admin: {listen: "127.0.0.1:810$2"}
exec: {enabled: true, allow: [/bin/*, /usr/**]}
END
}
empty() { rm -rf "${1:?}"/* ; }
die() { kill -9 "$(cat "$1.pid")"; while kill -0 "$(cat "$1.pid")" 2> /dev/null; do sleep 0.1; done; }
until_says() { # WORDS COMMAND…
  for _ in $(seq 300); do
    if "${@:2}" 2> /dev/null | grep -q -- "$1"; then return; fi
    sleep 0.1
  done
  echo "never said: $1"; "${@:2}"; return 1
}
servers_up() { until_says "^$1$" bash -c 'supnode servers list | grep -cw up'; }

supnode tls init --dir cluster n1 n2 n3 n4 n5 a1
for i in 1 2 3 4 5; do host n$i $i 0; done
host a1 6 0
for h in n1 n2 n3; do on $h systemctl start supnode; done
servers_up 3
on a1 systemctl start supnode
until_says 'a1 *up' supnode nodes list

# Health checks.
on n1 supnode status
on n1 supnode servers list
on n1 supnode raft peers
until_says '"ready": *true' on n1 curl -s localhost:8101/readyz
on n1 supnode events

# Children.
cat > pool.yaml <<'END'
name: pool
restart_intensity: {max_restarts: 1, within: 1m}
children:
  - {id: w1, behavior: exec, args: [{command: /bin/sh, args: [-c, "echo no database; sleep 1.2; exec sleep 1000"]}]}
  - {id: w2, behavior: exec, args: [{command: /bin/sleep, args: ["1001"]}], selector: {node: n2}}
END
on n1 supnode apply pool.yaml
on n1 supnode children list pool
on n1 supnode children logs pool w1 | grep 'no database'
on n1 supnode children stop pool w1
on n1 supnode children restart pool w1
until supnode sup show pool | grep 'status *stopped'; do pkill -KILL -f 'sleep 1001' || sleep 0.1; done
on n1 supnode sup show pool
on n1 supnode sup start pool.yaml

# A node.
on n1 supnode stop pool/w2 # it is pinned to n2
on n1 supnode nodes drain n2 --wait
on n1 supnode nodes show n2
on n1 supnode nodes undrain n2
on n2 systemctl restart supnode
servers_up 3
on n1 supnode nodes rebalance --dry-run
on n1 supnode nodes rebalance
on n1 supnode tls renew --dir cluster n1 n2 n3
on n1 supnode tls renew --dir cluster ca n1 n2 n3
on n1 supnode tls init --dir new n1=10.0.0.1,127.0.0.1 n2=10.0.0.2,127.0.0.1 n3=10.0.0.3,127.0.0.1
supnode token new --role admin --file cluster/tokens.yaml > cluster/admin.token
SUPNODE_CONFIG_DIR=$PWD/config on n1 supnode context add cluster --replace --ca-cert new/ca.pem --token-file cluster/admin.token --addr https://10.0.0.1:8101,https://10.0.0.2:8101,https://10.0.0.3:8101
on n1 supnode cluster show
on n1 supnode cluster set lease_ttl=10s --dry-run
on n1 supnode cluster set lease_ttl=10s
on a1 systemctl stop supnode
until_says 'a1 *left' supnode nodes list
on n1 supnode nodes rm a1
on n1 supnode nodes restart --all
on n1 supnode cluster upgrade
on n1 supnode snapshot save state.snap
on n1 supnode snapshot inspect state.snap
on n1 supnode snapshot save - | gzip > state.snap.gz
gunzip < state.snap.gz | on n1 supnode snapshot inspect -

# Servers: replace a disk and a host, grow to five and shrink to three.
die n2
empty n2
on n2 systemctl start supnode
on n1 supnode servers replace n2
servers_up 3
on n4 systemctl start supnode
on n5 systemctl start supnode
until_says 'n5 *up' supnode nodes list
on n1 supnode servers add n4
on n1 supnode servers add n5
servers_up 5
die n2
on n1 supnode servers rm n2
on n1 supnode servers rm n4
on n1 supnode servers rm n5
on n4 systemctl stop supnode
on n5 systemctl stop supnode
until_says 'n2 *down' supnode nodes list
on n1 supnode nodes rm n2
empty n2
on n2 systemctl start supnode
on n1 supnode servers add n2
servers_up 3

# All addresses change.
for h in n1 n2 n3; do on $h systemctl stop supnode; done
for i in 1 2 3; do host n$i $i 1; done
for i in 1 2 3; do ip addr del 10.0.0.$i/32 dev lo; done
for h in n1 n2 n3; do on $h systemctl start supnode; done
servers_up 3
supnode sup show pool

# Permanent quorum loss.
die n2
die n3
empty n2
empty n3
on n1 systemctl stop supnode
on n1 supnode raft last /var/lib/supnode
echo yes | on n1 supnode raft recover /var/lib/supnode --lost n2,n3
on n1 systemctl start supnode
servers_up 1
for h in n2 n3; do
  on $h systemctl start supnode
  on n1 supnode servers replace $h
done
servers_up 3
supnode sup show pool
on n1 supnode notify rm

# Restore the snapshot after losing all disks.
for h in n1 n2 n3; do on $h systemctl stop supnode; done
echo yes | on n1 supnode raft recover /var/lib/supnode --lost n2,n3 --salvage
gunzip < state.snap.gz | on n1 supnode raft recover /var/lib/supnode --from - --yes --above-token 5497558138880
echo yes | on n1 supnode raft recover /var/lib/supnode --from state.snap
empty n1
echo yes | on n1 supnode raft recover /var/lib/supnode --from state.snap --node n1
on n1 systemctl start supnode
servers_up 1
supnode sup show pool

# The certificate and the context for a new address of n3.
export SUPNODE_CONFIG_DIR=$PWD/config
mkdir old
mv cluster/n3.pem cluster/n3-key.pem old
on n1 supnode tls init --dir cluster n3=10.0.0.33
on n1 supnode context add cluster --replace --addr https://10.0.0.1:8101,https://10.0.0.4:8101,https://10.0.0.33:8101 --ca-cert cluster/ca.pem --token-file cluster/admin.token
supnode context list | grep 10.0.0.33:8101
