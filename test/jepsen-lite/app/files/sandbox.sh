# Prepares the namespaces of a run, which are the operator's machine and the hosts' router. No link leaves them.
# It starts in the directory of the evidence, with the paths of supnode, the web app and the source tree.
mkdir stage
mount -n -t tmpfs -o mode=755 none stage
mkdir -p stage/{bin,evidence,etc/upper,etc/work}
cp "$1" stage/bin/supnode
cp "$2" stage/bin/web
cp "$3/README.md" stage/
cp -r "$3/test/e2e/testdata/restic" stage/backups # an empty repository whose key is cheap to derive
mkdir stage/backups/{data,index,locks,snapshots}
mount -n --bind . stage/evidence
mount -n --move stage /mnt
rmdir stage
cd /mnt
mount -n -t overlay -o lowerdir=/etc,upperdir=etc/upper,workdir=etc/work none /etc
mount -n -t tmpfs -o nosuid,nodev,noexec none /run
for dir in /dev/shm /var /tmp /sys/fs/cgroup; do mount -n -t tmpfs none $dir; done
mount -n -t cgroup2 none /sys/fs/cgroup
mkdir /var/tmp /var/lib

# These changes stay in the overlay.
rm -rf /etc/{resolv.conf,hosts,supnode,containers}
mkdir /etc/containers
echo 'nameserver 10.0.0.254' > /etc/resolv.conf
echo '127.0.0.1 localhost' > /etc/hosts
echo '{"default": [{"type": "insecureAcceptAnything"}]}' > /etc/containers/policy.json
printf '[[registry]]\nprefix = "%s"\nlocation = "mirror.example.com:5000"\ninsecure = true\n' \
  docker.io registry.example.com > /etc/containers/registries.conf
echo 'storage = {driver = "overlay", graphroot = "/var/lib/containers/storage", runroot = "/run/containers/storage"}' \
  > /etc/containers/storage.conf
cat > /etc/containers/containers.conf << 'END'
containers.default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
network.network_config_dir = "/run/networks"
engine = {cgroup_manager = "cgroupfs", events_logger = "none", runtime = "crun"}
END
echo '{version: 0.1, log: {level: error}, storage: {filesystem: {rootdirectory: /var/lib/registry}}, http: {addr: ":5000"}}' > registry.yaml

ip link set lo up
ip address add 10.0.0.254/32 dev lo
# Packets for a host without power vanish. A blackhole route would fail a connect at once.
ip link add void up arp off type veth peer name void-end
ip link set void-end up
ip route add 10.0.0.0/24 dev void src 10.0.0.254
echo 1 > /proc/sys/net/ipv4/ip_forward
