# Follows hosts.sh. The test sets GUIDE_COMMANDS and GUIDE_CONFIG to the blocks of containers.md.
trap 'echo "failed: $BASH_COMMAND"' ERR
init() { supnode init --ssh n1=10.0.0.1 "$@"; }
pids() { for i in 1 2 3; do on $i systemctl show supnode -P MainPID; done; on 1 pgrep -x sleep; }
running() { on "$1" sh -c 'main=$(systemctl show supnode -P MainPID); sha256sum < /proc/$(pgrep -x -P $main supnode || echo $main)/exe'; }

# n2 has a talkative login and an even stricter umask. It is reached at a second address.
on 2 sh -ec 'echo "printf welcome; umask 077" > /root/.bashrc; ip address add 10.0.0.22/24 dev eth0'
n2=n2=10.0.0.2,10.0.0.22

# A plan or a mistake changes nothing, here or on any host.
init --dry-run --containers | has 'n1 (root@10.0.0.1): install restic podman crun catatonit iptables, install supnode'
exits 2 supnode init --dry-run n1=10.0.0.1 | has 'need --ssh'
exits 1 init n2=10.0.0.100 | has 'Connection refused' | has 'No host was changed'
exits 1 init --ssh-user deploy | has 'log in as root, or'
exits 1 init --binary ssh_config | has 'read the binary'
exits 1 init n2=10.0.0.2:22 | has 'port 22 is in use'
on 3 sh -c 'echo "PATH=/root:\$PATH" > /root/.bashrc; echo "echo s390x" > /root/uname; chmod +x /root/uname'
exits 1 init n3=10.0.0.3 | has 'add --binary supnode-s390x'
on 3 rm /root/uname
exits 1 init n2=10.0.0.9,10.0.0.2 | has 'does not have the address 10.0.0.9'
exits 1 init n2=n2.invalid,10.0.0.2 | has 'cannot resolve n2.invalid'
exits 1 init n2=10.0.0.2 n3=10.0.0.22 | has 'lead to the same host'
cp "$SHARED/apt/Packages" current # Ubuntu 22.04 has these versions
sed -i '/^Package: podman/{n; s/ .*/ 3.4.4+ds1-1ubuntu1/}; /^Package: restic/{n; s/ .*/ 0.12.1-2/}' "$SHARED/apt/Packages"
exits 1 init --containers | has 'need Podman 4.3 or later, but the host has or can install 3.4.4'
init --dry-run 2>&1 | has 'warning: n1: backups need restic 0.14' | has '): install supnode'
cp current "$SHARED/apt/Packages"
test ! -e cluster
on 1 test ! -e /etc/supnode -a ! -e /usr/bin/supnode -a ! -e /usr/bin/restic

# Closed ports are named, and the same command then finishes the work.
on 1 ip rule add to 10.0.0.2 dport 7101 prohibit
exits 1 init $n2 | has 'cannot connect to 10.0.0.2; open TCP port 7101'
on 1 ip rule delete to 10.0.0.2 dport 7101 prohibit
ip rule add dport 8101 prohibit
exits 1 init | has 'open TCP port 8101 to this machine'
ip rule delete dport 8101 prohibit
ip rule add dport 443 prohibit
init $n2 2>&1 | has 'open TCP ports 80 and 443' | has 'All nodes are up'
ip rule delete dport 443 prohibit
on 1 stat -c %a:%U:%G /etc/supnode/secrets.key | has 600:root:root
on 2 test ! -e /etc/supnode/secrets.key -a ! -e /etc/supnode/ca-key.pem
on 2 systemctl is-enabled supnode
on 2 restic version

# A host that is in use keeps its identity.
exits 1 init --dir other | has 'another node'
exits 1 init n3=10.0.0.22 | has 'is n2 of this cluster'
exits 2 init --containers | has 'set up without --containers'

# Adding a host leaves the others alone, with their edits.
supnode run nap --node n1 --on-disconnect keep -- sleep 1000
nap=$(on 1 pgrep -x sleep)
on 1 sh -c 'echo "# edited" >> /etc/supnode/supnode.yaml'
init $n2 n3=10.0.0.3 | has 'n1 (root@10.0.0.1): nothing to change' | has 'for an agent' | has 'supnode nodes rebalance'
on 1 grep edited /etc/supnode/supnode.yaml
test "$(on 1 pgrep -x sleep)" = "$nap"

# The guide's steps allow containers on a host from init.
printf %s "$GUIDE_CONFIG" | tail -n +2 | on 3 sed -i '/^exec:/r /dev/stdin' /etc/supnode/supnode.yaml
on 3 sh -ec "$GUIDE_COMMANDS"
await "supnode nodes list | grep 'n3 *up'"
supnode run who --node n3 --wait -- id -un | has supnode-2

# A failed upgrade leaves the previous binary installed.
old=$(running 1) before=$(pids)
{ cat "$(command -v supnode)"; echo new; } | install /dev/stdin disks/new/supnode -D
PATH=$PWD/disks/new:$PATH
exits 2 supnode nodes upgrade --dir other | has 'is not the directory'
supnode nodes upgrade --dry-run 2>&1 | has 'n2 (root@10.0.0.22): replace supnode'
on 2 sed -i '$a unknown: key' /etc/supnode/supnode.yaml
exits 1 supnode nodes upgrade | has 'fails with the new binary' | has 'stopped before restarting'
on 2 sed -i '$d; s,/var/cache/supnode,&/moved,' /etc/supnode/supnode.yaml # needs an ordinary restart
exits 1 supnode nodes upgrade | has 'The previous binary was restored on n2'
on 2 sed -i s,/moved,, /etc/supnode/supnode.yaml
for i in 1 2 3; do test "$(on $i sh -c 'sha256sum < /usr/bin/supnode')" = "$old"; done

# An upgrade reaches every node, and restarts no process.
supnode nodes upgrade
for i in 1 2 3; do test "$(running $i)" = "$(sha256sum < disks/new/supnode)"; done
test "$(pids)" = "$before"

# Repeating it, even without success, keeps both the new binary and the way back.
on 2 sed -i 's,/var/cache/supnode,&/moved,' /etc/supnode/supnode.yaml
exits 1 supnode nodes upgrade | has 'stopped before restarting'
test "$(on 2 sh -c 'sha256sum < /usr/bin/supnode')" = "$(running 2)"
test "$(on 2 sh -c 'sha256sum < /usr/bin/supnode.previous')" = "$old"

# init has no flag for a token, so it must point to the context.
supnode token rm admin
exits 1 init | has 'context add cluster --replace'
echo passed
