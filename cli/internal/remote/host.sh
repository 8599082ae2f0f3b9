# Usage: sh host.sh NODE ACTION [ARGUMENT...]
# Runs as root, in a temporary directory with the files that the CLI has sent. Every action can be
# repeated. A login script may print anything, so the lines for the CLI begin with "@".
set -eu
umask 022
export PATH="$PATH:/usr/sbin:/sbin:/usr/libexec/podman" DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
export LC_ALL=C
node=$1 etc=/etc/supnode bin=/usr/bin/supnode restart_marker=/run/supnode-restart-pending
shift

fail() { echo "$*" >&2; exit 1; }
report() { printf '\n@%s\n' "$*"; }
report_file() { [ ! -f "$2" ] || base64 "$2" | sed "s/^/@$1 /"; }
has() { command -v "$1" > /dev/null; }
same() { [ "$(sha256sum < "$1")" = "$(sha256sum < "$2")" ]; }
listening() { [ -n "$(ss -Hltn "sport = :$1")" ]; }

can_install() { has apt-get || has dnf; }
packaged() { dpkg -S $bin || rpm -qf $bin; } > /dev/null 2>&1
has_program() { [ -x $bin ]; }
has_certificates() { ls $etc/*-key.pem; } > /dev/null 2>&1
has_data() { ls -A /var/lib/supnode 2> /dev/null | grep -qvx lost+found; }
running() { systemctl is-active --quiet supnode; }
bootstrapping() { running && systemctl show supnode -p StatusText | grep -qi '=waiting'; }
restart_pending() { [ -e $restart_marker ]; }
# The node sets the mode of its socket, and so its ctime, at every start and restart in place.
edited_since_start() { [ "$(stat -c %Y $etc/supnode.yaml)" -gt "$(stat -c %Z "$socket")" ]; } 2> /dev/null

apt_candidate() { apt-cache policy "$@" | sed -n 's/^ *Candidate: \([0-9]*:\)\?\([0-9]\)/\2/p' | grep .; }

# offered PACKAGE prints the version that the host can install, "none", or nothing if it cannot tell.
offered() {
  if has apt-get; then
    ! apt_candidate "$1" || return 0
    # A new host has no package lists. They go into the temporary directory, which needs no lock and changes nothing.
    private="-o Dir::State::Lists=$PWD/lists -o Dir::Cache=$PWD/lists"
    [ -d lists ] || { mkdir -p lists/partial; apt-get update -qq $private >&2 || true; }
    apt_candidate $private "$1" || echo none
  elif has dnf; then
    versions=$(dnf -qy repoquery --queryformat '%{version}\n' "$1") || return 0
    echo "${versions:-none}" | sort -V | tail -n 1
  else
    echo none
  fi
}

# version_of PROGRAM ARGUMENT prints the version that the host has or can install.
version_of() {
  if has "$1"; then "$@" | grep -o '[0-9][0-9.]*' | head -n 1; else offered "$1"; fi
}

# try_rules loads the rules of a private container into networks of their own, with the programs that a node would try.
try_rules() {
  unshare --net nft -f rules/nft && return
  unshare --net iptables-restore --wait --noflush < rules/ipv4 &&
    { [ ! -e /proc/net/if_inet6 ] || unshare --net ip6tables-restore --wait --noflush < rules/ipv6; }
}

# inspect CONTAINERS SOCKET NODE_PORT ADMIN_PORT NAME... reports facts, from which the CLI decides what to do.
inspect() {
  containers=$1 socket=$2
  shift 2
  [ -d /run/systemd/system ] || fail "the host does not run systemd; see docs/start/install.md for other ways to install"
  report machine "$(cat /proc/sys/kernel/random/boot_id)" "$(readlink /proc/self/ns/net)" # clones share /etc/machine-id
  report_file config $etc/supnode.yaml
  report_file certificate "$etc/$node.pem"
  report_file ca $etc/ca.pem
  [ ! -f $etc/secrets.key ] || report secrets_key "$(sha256sum < $etc/secrets.key | cut -d ' ' -f 1)"
  sed -n 's/^MemTotal: *\([0-9]*\) kB/@memory_kib \1/p' /proc/meminfo
  # Other errors wait for update_files, because a new address, certificate or secrets key may correct them.
  $bin config check $etc/supnode.yaml 2>&1 | sed -n 's/^supnode: //; /: unknown key /s/^/@unknown_key /p'
  for fact in can_install packaged has_program has_certificates has_data running bootstrapping restart_pending edited_since_start; do
    if $fact; then report is $fact; fi
  done
  ip -o address show scope global | sed -n 's/.* inet6\? \([0-9a-f.:]*\).*/@ip \1/p'
  for port in "$1" "$2" 80 443; do ! listening "$port" || report busy "$port"; done
  shift 2
  for name; do getent ahosts "$name" > /dev/null || report unresolved "$name"; done
  for program in restic podman crun catatonit iptables; do has $program || report missing $program; done
  has nft || report missing nftables
  ! $containers || try_rules 2> rules/errors || report rules_error "$(head -n 1 rules/errors)"
  ! has apt-get || ls /usr/lib/*/libnss_systemd.so.2 > /dev/null 2>&1 || report missing libnss-systemd
  [ -x /bin/kill ] || report missing procps
  [ -d /etc/pki/tls ] || [ -s /etc/ssl/certs/ca-certificates.crt ] || report missing ca-certificates
  report podman "$(version_of podman --version)"
  report restic "$(version_of restic version)"
  report clock "$(date +%s)" # comes last, because the CLI compares it with its own clock when this ends
}

# members SOCKET reports the cluster's nodes and revoked certificates if the host's node reaches a leader.
members() {
  timeout 20 $bin nodes list --addr "unix:$1" -o json > nodes.json || return 0
  report_file nodes nodes.json
  timeout 20 $bin cluster show --addr "unix:$1" -o json > cluster.json || return 0
  report_file cluster cluster.json
}

install_packages() {
  if [ $# = 0 ]; then
    return 0
  elif has apt-get; then
    apt-get install -qy --no-install-recommends --no-remove -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold "$@"
  else
    # On the RHEL 9 family, podman contains catatonit, whose own package is in a disabled repository.
    others=$(printf '%s\n' "$@" | sed '/^catatonit$/d')
    [ -z "$others" ] || dnf install -qy $others || return
    case " $* " in *' catatonit '*) has catatonit || dnf install -qy catatonit ;; esac
  fi
}

# install_programs [restic] PACKAGE... also installs supnode if the CLI has sent it.
install_programs() {
  if [ $# != 0 ] && has apt-get; then
    # A new cloud host often updates itself first, and "apt-get update" cannot wait for the lock.
    for _ in $(seq 12); do apt-get update -q && break; sleep 5; done
  fi
  case " $* " in *' libnss-systemd '*)
    install_packages libnss-systemd || report "warning cannot install libnss-systemd, with which other services find the accounts of apps"
    set -- $(printf '%s\n' "$@" | sed '/^libnss-systemd$/d')
  esac
  if ! install_packages "$@"; then
    [ "$1" = restic ] || exit 1
    shift
    install_packages "$@"
    report "warning cannot install restic, which backups need; install it yourself (the RHEL family has it in EPEL)"
  fi
  if [ -e supnode ]; then install_supnode version; fi
}

check_unchanged() {
  for file in inspected/*; do
    current=$etc/${file#*/}
    [ ! -e "$current" ] || same "$current" "$file" || fail "$current has changed since it was inspected"
  done
}

# copy_files CONTAINERS sets up a new node.
copy_files() {
  check_unchanged
  if $1; then
    try_rules 2> rules/errors || fail "containers need a kernel in which nftables or iptables works: $(cat rules/errors)"
    install -D -m 644 -t /etc/systemd/system/supnode.service.d files/containers.conf
  fi
  if [ -x /usr/share/supnode/setup-accounts ]; then
    /usr/share/supnode/setup-accounts
  else # the host has the package of an earlier release, which would take auto for a user
    sed -i 's/users: \[auto, /users: [/' etc/supnode.yaml
  fi
  install -d -m 711 -o supnode -g supnode /var/lib/supnode-volumes
  mv etc/supnode.yaml .
  install -D -m 600 -t $etc "etc/$node.pem" # comes first, and tells the next run whose files these are
  install -m 600 -t $etc etc/*
  sync $etc/*
  install --backup=numbered -m 644 supnode.yaml $etc # comes last, and marks the files as complete
}

# stage FILE MODEL writes FILE.new with the owner and the mode of another file, so that the running node can read it.
stage() {
  install -m 600 "etc/$1" "$etc/$1.new"
  chown --reference="$etc/$2" "$etc/$1.new"
  chmod --reference="$etc/$2" "$etc/$1.new"
  sync "$etc/$1.new"
}

# commit FILE... puts staged files in place, and keeps the previous ones as FILE.~N~.
commit() { for file; do mv --backup=numbered "$etc/$file.new" "$etc/$file"; done; }

# update_files RESTART REPLACE_KEY changes the files of an existing node.
update_files() {
  check_unchanged
  if [ -e etc/secrets.key ] && { $2 || [ ! -e $etc/secrets.key ]; }; then
    stage secrets.key "$node-key.pem"
    commit secrets.key
  fi
  staged=
  for file in ca.pem "$node-key.pem" "$node.pem"; do
    [ -e "etc/$file" ] || continue
    stage "$file" "$file"
    staged="$staged $file"
  done
  commit $staged
  if [ -e etc/supnode.yaml ]; then
    stage supnode.yaml supnode.yaml
    $bin config check $etc/supnode.yaml.new || fail "the changed config file is invalid, so the node keeps its previous one"
    if $1; then touch $restart_marker; fi
    commit supnode.yaml
  fi
}

start() {
  verb=start
  if restart_pending; then verb=restart; fi
  systemctl enable --quiet supnode # also reloads the units
  systemctl $verb supnode || fail "the node did not start: $(journalctl -u supnode -n 10 -o cat)"
  rm -f $restart_marker
}

# install_supnode ARGUMENT... replaces the binary only if the new one succeeds with these arguments.
install_supnode() {
  trap 'rm -f $bin.new' EXIT
  install -m 755 supnode $bin.new
  $bin.new "$@" || fail "\"supnode $*\" fails with the new binary; if it cannot start, build it with CGO_ENABLED=0"
  install -D -m 644 -t /usr/lib/systemd/system files/supnode.service
  install -D -m 644 -t /usr/share/supnode files/containers.conf files/accounts.conf
  install -m 755 -t /usr/share/supnode files/setup-accounts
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

# probe HOST/PORT reports why an address cannot be reached. A refusal passes, because the node may not listen there yet.
probe() {
  said=$(timeout 10 bash -c ': < "/dev/tcp/$0"' "$1" 2>&1) || case $said in
    *'Connection refused'*) ;;
    '') report blocked no answer within 10 s ;;
    *) report blocked "${said##*: }" ;;
  esac
}

inspect_upgrade() {
  ! packaged || fail "supnode was installed from a package; install the new package, then run supnode nodes restart --all"
  report_file certificate "$etc/$node.pem"
  report version "$($bin version)"
}

# node_pid prints the PID of the node. The main process may be its keeper, which stays at its first binary.
node_pid() {
  main=$(systemctl show supnode -p MainPID --value)
  for pid in $main $(cat /proc/$main/task/$main/children 2> /dev/null); do
    if [ "$(cat /proc/$pid/comm 2> /dev/null)" = supnode ]; then echo $pid; return; fi
  done
  echo $main
}

upgrade() {
  # A repeated upgrade must not overwrite the previous version, or return a node to it that has left it.
  if ! same supnode $bin; then
    ln -f $bin $bin.previous
  elif same supnode "/proc/$(node_pid)/exe"; then
    report current
  fi
  install_supnode config check --quiet $etc/supnode.yaml
  systemctl daemon-reload
}

revert() { mv $bin.previous $bin; }

report arch "$(uname -m)"
exec 9> /run/supnode-setup.lock
flock -w 600 9 || fail "another supnode command is changing this host"
"$@" 9>&-
