# Boots the fresh hosts 10.0.0.N for each N in HOSTS, with systemd and sshd in their own namespaces. Their
# network has no way out. Their files are in memory, and they share /mnt, which holds an APT repository.
# They run the system from build-debian13 if SYSTEM names it, and otherwise this machine's /usr.
# /run has noexec, as on Debian and Ubuntu. Host 2 is hardened: /tmp has noexec too, and its umask is 027.
# The test also sets ROOT (the repository), CGROUP and LEASE_TTL.
declare -A hosts
mkdir bin disks
mount -n -t tmpfs tmpfs disks
mkdir -p disks/shared/apt
ln -s "$ROOT/examples" .
export SUPNODE_CONFIG_DIR=$PWD/config SHARED=$PWD/disks/shared LEASE_TTL SYSTEM no_proxy='*'
[ ! -d /etc/supnode ] || mount -n -t tmpfs tmpfs /etc/supnode # init would not make its context current
ip link add lan address 02:00:00:00:00:64 type bridge
ip address add 10.0.0.100/24 dev lan
ip link set lan up

# on NUMBER COMMAND... runs a command as root on a host.
on() { nsenter --target "${hosts[$1]}" --net --mount --pid --uts --ipc env -i PATH=/usr/bin:/usr/sbin "${@:2}"; }
trap '[ $? = 0 ] || { tail disks/*.log; for i in "${!hosts[@]}"; do on $i journalctl -u supnode -n 20 -o cat; done; }' EXIT

# ssh uses only the test's key, which is also the key of the hosts.
ssh-keygen -q -t ed25519 -N '' -f "$SHARED/key"
echo "10.0.0.* $(cat "$SHARED/key.pub")" > known_hosts
printf '%s\n' "IdentityFile $SHARED/key" "UserKnownHostsFile $PWD/known_hosts" 'IdentityAgent none' 'BatchMode yes' \
  'KexAlgorithms curve25519-sha256' > ssh_config
printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(command -v ssh)" "$PWD/ssh_config" | install /dev/stdin bin/ssh
PATH=$PWD/bin:$PATH

# The hosts lack these programs. Each package holds a link to this machine's copy.
export PACKAGES='restic podman crun catatonit iptables'
for name in $PACKAGES; do
  install -d -m 755 "disks/$name"/{DEBIAN,usr/bin}
  ln -s "/opt$(readlink -f "$(command -v "$name")")" "disks/$name/usr/bin/$name"
  version=$(dpkg-query -Wf '${Version}' "$name" 2> /dev/null || true)
  printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n' "$name" "${version:-1}" | tee "disks/$name/DEBIAN/control"
  deb=$SHARED/apt/$name.deb
  dpkg-deb -Znone --build "disks/$name" "$deb" > /dev/null
  printf 'Filename: %s.deb\nSize: %s\nSHA256: %.64s\n\n' "$name" "$(stat -c %s "$deb")" "$(sha256sum "$deb")"
done > "$SHARED/apt/Packages"
[ -z "$SYSTEM" ] || mount -n --bind -o ro "$SYSTEM.apt" "$SHARED/apt" # the real packages

cat > disks/boot << 'BOOT'
umask 022
mkdir -p "$1"/{upper,work,root}
mount -n --bind "$1/root" "$1/root"
cd "$1/root"
if [ ! -e etc ]; then
  if [ -n "$SYSTEM" ]; then
    cp -a "$SYSTEM"/{etc,var} .
    rm -r etc/systemd/system/*.wants
  else
    mkdir etc var
    cp -a /etc/{alternatives,os-release} etc
    ln -s /run var/run
    printf '%s\n' root:*:0:0::/root:/bin/bash sshd:*:100:65534::/:/bin/false deploy:*:1000:65534::/:/bin/sh nobody:*:65534:65534::/:/bin/false > etc/passwd
    printf '%s\n' root:x:0: nogroup:x:65534: > etc/group
  fi
  ln -s usr/{bin,sbin,lib,lib64} .
  lacking="$PACKAGES supnode"
fi
mkdir -p usr opt/usr mnt proc sys dev run root old var/{lib/dpkg,log/apt,cache/apt} etc/{apt/{apt.conf,preferences}.d,systemd/system,ssl/certs}
mkdir -p -m 1777 tmp var/tmp
mount -n -t overlay overlay -o "lowerdir=$SYSTEM/usr,upperdir=$1/upper,workdir=$1/work" usr
mount -n --bind -o ro /usr opt/usr
mount -n --rbind "$SHARED" mnt
mount -n -t tmpfs -o nosuid,nodev,noexec,mode=755 tmpfs run
mount -n -t proc proc proc
mount -n -t sysfs -o ro sysfs sys
mount -n -t cgroup2 cgroup2 sys/fs/cgroup
mount -n -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
# systemd must not change this machine's kernel settings. Those of the network belong to the namespace.
mount -n --bind proc/sys/net proc/sys/net
mount -n --rbind proc/sys proc/sys
mount -n -o remount,bind,ro proc/sys
pivot_root . old
umount -nl /old

for name in ${lacking:-}; do rm -f /usr/{,local/}{bin,sbin}/$name; done
rm -rf /usr/lib/systemd/{system/*.wants,system-generators} # start none of this machine's services
printf '%s\n' '127.0.0.1 localhost' '10.0.0.100 registry.example.com' > /etc/hosts
printf '%032d\n' "${1##*/}" > /etc/machine-id
echo '# none' | tee /etc/resolv.conf > /etc/ssl/certs/ca-certificates.crt
touch /var/lib/dpkg/status
echo 'deb [trusted=yes] file:/mnt/apt ./' > /etc/apt/sources.list
cat > /etc/systemd/system/login.service << 'END'
[Unit]
Wants=systemd-journald.service
[Service]
RuntimeDirectory=sshd
ExecStart=/usr/sbin/sshd -De -f /dev/null -h /mnt/key -o AuthorizedKeysFile=/mnt/key.pub -o StrictModes=no
END
# Nodes get a lease for a busy machine, and the test's certificate authority instead of the public one.
install -D -m 644 /dev/stdin /usr/lib/systemd/system/supnode.service.d/test.conf << END
[Service]
Environment=SSL_CERT_FILE=/mnt/tls/ca.pem
ExecStartPre=+/bin/sed -i -e '/lease_ttl/d; s,https://acme.*directory,https://10.0.0.100:14000/dir,' -e '/^cluster:/a\\\\  lease_ttl: $LEASE_TTL' /etc/supnode/supnode.yaml
# systemd would restart a node that has crashed. This shows its log to no_node_crashed.
ExecStopPost=-+/bin/sh -c 'journalctl -u supnode -o cat > /mnt/stopped-${1##*/}.log'
END
if [ "${1##*/}" = 2 ]; then
  mount -n -t tmpfs -o nosuid,nodev,noexec tmpfs /tmp
  printf '[Service]\nUMask=027\n' | install -D -m 644 /dev/stdin /etc/systemd/system/service.d/umask.conf
fi
exec env -i container=test /usr/lib/systemd/systemd --unit=login.service
BOOT

# boot NUMBER... starts hosts. A host that has run before keeps its disk.
boot() {
  local i cgroup
  for i; do
    cgroup=$(mktemp -d "$CGROUP/$i.XXXXXX")
    chmod 755 "$cgroup"
    (
      echo 0 > "$cgroup/cgroup.procs"
      exec unshare --net --mount --pid --cgroup --uts --ipc --fork bash -eu disks/boot "$PWD/disks/$i"
    ) > disks/$i.log 2>&1 &
    disown
    await "hosts[$i]=\$(pgrep -P $!)"
    ip link add cable$i type veth peer name eth0 address 02:00:00:00:00:0$i netns "${hosts[$i]}"
    ip link set cable$i master lan up
    nsenter --target "${hosts[$i]}" --net sh -ec "ip address add 10.0.0.$i/24 dev eth0; ip link set eth0 up"
  done
  for i; do await "ssh root@10.0.0.$i true"; done
}

power_off() {
  ip link delete "cable$1"
  kill -KILL "${hosts[$1]}"
  await "test ! -e /proc/${hosts[$1]}"
  unset "hosts[$1]"
}

boot $HOSTS
