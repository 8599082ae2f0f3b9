# Usage: sh host.sh NODE KEY_DIGEST CONTAINERS ACTION [ARGUMENT...]
# Runs as root, in a temporary directory with the files that the CLI has sent. Every action can be
# repeated. A login script may print anything, so the lines for the CLI begin with "@".
set -eu
umask 022
export PATH="$PATH:/usr/sbin:/sbin:/usr/libexec/podman" DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
node=$1 digest=$2 containers=$3 etc=/etc/supnode bin=/usr/bin/supnode
shift 3

fail() { echo "$*" >&2; exit 1; }
report() { printf '\n@%s\n' "$*"; }
has() { command -v "$1" > /dev/null; }
listening() { [ -n "$(ss -Hltn "sport = :$1")" ]; }
packaged() { dpkg -S $bin || rpm -qf $bin; } > /dev/null 2>&1
has_key() { [ "$(sha256sum < "$etc/$node-key.pem")" = "$digest  -" ]; } 2> /dev/null
is_new() { [ "$(sha256sum < "$1")" = "$(sha256sum < supnode)" ]; }
configured() { has_key && grep -qsF -- "$node-key.pem" $etc/supnode.yaml; }
needs_supnode() { ! packaged && ! { configured && [ -x $bin ]; }; }

missing_packages() {
  has restic || echo restic
  [ -x /bin/kill ] || echo procps
  [ -d /etc/pki/tls ] || [ -s /etc/ssl/certs/ca-certificates.crt ] || echo ca-certificates
  if $containers; then
    for program in podman crun catatonit iptables; do has $program || echo $program; done
  fi
}

# inspect PORT... reports what setup would do, and fails if that would harm the host.
inspect() {
  [ -d /run/systemd/system ] || fail "the host does not run systemd; see docs/start/install.md for other ways to install"
  report "arch $(uname -m)"
  packages=$(missing_packages)
  [ -z "$packages" ] || has apt-get || has dnf || fail "the host has neither apt-get nor dnf; first install" $packages
  [ -z "$packages" ] || report step install $packages
  if needs_supnode; then report "step install supnode"; fi
  if ! configured; then
    if [ -n "$(ls -A /var/lib/supnode 2> /dev/null)" ] || { ! has_key && ls $etc/*-key.pem 2> /dev/null; }; then
      fail "the host has the keys or data of another node; pass the --dir of its cluster, or see docs/guides/remove.md"
    fi
    for port; do ! listening "$port" || fail "port $port is in use; free it, or choose another with $node=ADDRESS:PORT"; done
    for port in 80 443; do ! listening $port || report "warning port $port is in use, so the node cannot serve routes"; done
    report "step copy its files to $etc"
    if $containers; then report "step let it run containers as root"; fi
  fi
  systemctl is-active --quiet supnode || report "step start the node"
}

setup() {
  inspect "$@" # again, because two of the addresses may lead to one host
  if [ -n "$packages" ] && has apt-get; then
    # A new cloud host often updates itself first, and "apt-get update" cannot wait for the lock.
    for _ in $(seq 12); do apt-get update -q && break; sleep 5; done
    apt-get install -qy --no-install-recommends --no-remove -o DPkg::Lock::Timeout=600 $packages
  elif [ -n "$packages" ]; then
    dnf install -qy $packages
  fi
  if $containers; then
    printf 'podman version 4.3\n%s\n' "$(podman --version)" | sort -CV || fail "containers need Podman 4.3 or later; upgrade the host"
  fi
  if needs_supnode; then install_supnode version; fi
  if ! configured; then
    if $containers; then install -D -m 644 -t /etc/systemd/system/supnode.service.d files/containers.conf; fi
    install -d -m 711 -o supnode -g supnode /var/lib/supnode-volumes
    mv etc/supnode.yaml .
    install -D -m 600 -t $etc etc/*
    sync $etc/*
    install -b -m 644 supnode.yaml $etc # comes last, and marks the files as complete
  fi
  systemctl daemon-reload
  systemctl enable --quiet --now supnode || fail "the node did not start: $(journalctl -u supnode -n 10 -o cat)"
}

# install_supnode ARGUMENT... replaces the binary only if the new one succeeds with these arguments.
install_supnode() {
  trap 'rm -f $bin.new' EXIT
  install -m 755 supnode $bin.new
  $bin.new "$@" || fail "\"supnode $*\" fails with the new binary; if it cannot start, build it with CGO_ENABLED=0"
  install -D -m 644 -t /usr/lib/systemd/system files/supnode.service
  install -D -m 644 -t /usr/share/supnode files/containers.conf
  install -D -m 644 files/needrestart.conf /etc/needrestart/conf.d/supnode.conf
  systemd-sysusers - < files/supnode.sysusers
  sync $bin.new
  mv $bin.new $bin
}

# connect HOST/PORT...
connect() {
  for peer; do
    timeout 10 bash -c ': < "/dev/tcp/$0"' "$peer" 2> /dev/null ||
      fail "cannot connect to ${peer%/*}; open TCP port ${peer#*/} between all hosts"
  done
}

inspect_upgrade() {
  configured || fail "the host does not have this node's key; pass the --dir from which it was set up"
  ! packaged || fail "supnode was installed from a package; install the new package, then run supnode nodes restart --all"
  report "arch $(uname -m)"
  report "step replace $($bin version)"
  report "step restart the node in place"
}

upgrade() {
  # A repeated upgrade must not overwrite the previous version, or return a node to it that has left it.
  if ! is_new $bin; then
    ln -f $bin $bin.previous
  elif is_new "/proc/$(systemctl show supnode -p MainPID --value)/exe"; then
    report current
  fi
  install_supnode config check --quiet $etc/supnode.yaml
  systemctl daemon-reload
}

revert() { mv $bin.previous $bin; }

exec 9> /run/supnode-setup.lock
flock -w 600 9 || fail "another supnode command is changing this host"
"$@" 9>&-
