# Creates the tutorial's hosts, 10.0.0.1 to 10.0.0.3, as if the package were installed on them. Each has
# its own network, mount and PID namespaces, and cannot see the working directory. scp and ssh are replaced
# by functions. The test sets UNIT, the packaged systemd unit, and LEASE_TTL.
declare -A hosts
mkdir logs
[ ! -d /etc/supnode ] || mount -n -t tmpfs tmpfs /etc/supnode # init would not make its context current
ip link add lan type bridge
ip address add 10.0.0.100/24 dev lan
ip link set lan up
trap '[ $? = 0 ] || tail -n 20 logs/*' EXIT

# on ADDRESS COMMAND... runs a command as root on a host.
on() { nsenter --target "${hosts[$1]}" --net --mount --pid env PATH="/run/bin:$PATH" "${@:2}"; }

for i in 1 2 3; do
  unshare --net --mount --pid --fork --mount-proc sleep infinity &
  until pid=$(pgrep -x -P $! sleep); do sleep 0.05; done
  hosts[10.0.0.$i]=$pid
  ip link add cable$i type veth peer name eth0 netns "$pid"
  ip link set cable$i master lan up
  on 10.0.0.$i bash -eus "$i" "$(command -v supnode)" "$PWD" << 'END'
ip link set lo up
ip address add "10.0.0.$1/24" dev eth0
ip link set eth0 up
exec 3< "$2"
for dir in "$3" /run /var/lib /var/cache /etc; do mount -n -t tmpfs -o mode=755 tmpfs "$dir"; done
printf 'root:x:0:0::/root:/bin/sh\nsupnode:x:999:999::/var/lib/supnode:/bin/false\n' > /etc/passwd
printf 'root:x:0:\nsupnode:x:999:\n' > /etc/group
install -d /run/bin /etc/supnode
install -d -o 999 -g 999 /run/supnode /var/cache/supnode
install -d -o 999 -g 999 -m 700 /var/lib/supnode
cat <&3 > /run/bin/supnode
chmod 755 /run/bin/supnode
END
done

# scp FILE... root@ADDRESS:DIR keeps the files' modes, and makes root their owner.
scp() {
  local to=${*: -1} file
  to=${to#root@}
  for file in "${@:1:$#-1}"; do
    on "${to%%:*}" install -m "$(stat -c %a "$file")" /dev/stdin "${to#*:}${file##*/}" < <(cat "$file")
  done
}

# ssh can only start the node, with the commands of the packaged unit.
ssh() {
  local host=${1#root@} command
  [ "${*:2}" = "systemctl enable --now supnode" ] || { echo "ssh: cannot simulate: $*"; return 1; }
  on "$host" sed -i "s/^cluster:.*/&\n  lease_ttl: $LEASE_TTL/" /etc/supnode/supnode.yaml # for a busy machine
  sed -n 's#^ExecStartPre=[-+]*/usr/bin/##p' "$UNIT" | while read -r command; do on "$host" $command; done
  on "$host" setpriv --reuid 999 --regid 999 --clear-groups $(sed -n 's#^ExecStart=/usr/bin/##p' "$UNIT") > "logs/$host" 2>&1 &
}
