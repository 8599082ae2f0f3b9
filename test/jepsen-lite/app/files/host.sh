# Boots the host $1 with the address $2 in new namespaces, and then does the work of the packaged systemd unit.
hostname "$1"
mount -n -t proc none /proc
mount -n -t tmpfs -o nosuid,nodev,noexec none /run
for dir in /dev/shm /tmp; do mount -n -t tmpfs none $dir; done
mount -n -o loop,discard,noinit_itable "/mnt/$1.disk" /var
rm -f /var/filler
mkdir -p /var/{tmp,lib/supnode-volumes,cache/supnode} /run/supnode /etc/supnode
[ -L /var/run ] || ln -s /run /var/run
[ ! -d "/mnt/$1.old" ] || mount -n --bind "/mnt/$1.old" /var/lib/supnode-volumes
mount -n --bind "/mnt/cluster/$1" /etc/supnode
cat /proc/sys/kernel/random/uuid > /run/boot_id
mount -n --bind /run/boot_id /proc/sys/kernel/random/boot_id

until ip link set eth0 up 2> /dev/null; do sleep 0.1; done
ip link set lo up
ip address add "$2" peer 10.0.0.254 dev eth0
ip route add default via 10.0.0.254
touch "/mnt/$1.booted"

set +e
unit=/sys/fs/cgroup/$1/unit
while :; do
  mkdir "$unit"
  (echo 0 > "$unit/cgroup.procs" && exec /mnt/bin/supnode start --config /etc/supnode/supnode.yaml)
  echo "supnode exited with status $?"
  echo 1 > "$unit/cgroup.kill"
  supnode sweep
  until find "$unit" -type d -delete 2> /dev/null; do sleep 0.2; done
  sleep 1
done
