# Follows hosts.sh. Each app runs under an account of its own. n2 begins like a host of release 0.12, and is converted.
supnode init --ssh n1=10.0.0.1 n2=10.0.0.2
on 2 sh -ec 'systemctl stop supnode; rm /etc/systemd/system/supnode.service.d/accounts.conf; systemctl daemon-reload; systemctl start supnode'
await '[ "$(supnode nodes list | grep -cw up)" = 2 ]'
# try ARGUMENT... runs a one-off command on n1.
try() { supnode run "try$RANDOM" --wait --node n1 "$@"; }

echo sesame | supnode secrets put password
mkdir site
echo source-code > site/app.py
(umask 077; echo private-setting > app.conf)
cat > shop.yaml << 'END'
name: shop
children:
  - id: db
    command: /bin/sh
    args: [-c, 'umask 077; mkdir -p "$DATA/db"; id -un >> "$DATA/db/users"; chmod 755 "$DATA"; exec python3 -m http.server 81']
    env: {DATA: "${VOLUME:data}"}
    volumes: [data]
    bundle: ./site
    secrets: {PASSWORD: password}
    files: {password: {secret: password}, app.conf: {from: ./app.conf}}
    port: 81
    publish: 0.0.0.0:8080
    ready: {http: /}
  - {id: idle, command: /bin/sleep, args: [1000], selector: {node: n1}}
END
supnode nodes drain n1 --wait
sed '$d' shop.yaml | supnode apply -
supnode exec shop/db -- id -un | has supnode

on 2 /usr/share/supnode/setup-accounts --convert | has 'nothing to convert'
on 2 test ! -e /etc/systemd/system/supnode.service.d/accounts.conf

# n2 gets accounts, and the record with which release 0.13 has numbered the app. The volume follows the app.
on 2 sh -ec '/usr/share/supnode/setup-accounts; echo shop > /var/lib/supnode-apps/1.app; systemctl restart supnode'
await 'supnode exec shop/db -- id -un | grep -x supnode-app1'
on 2 install -d -m 2775 -g supnode-apps /mnt/uploads
supnode exec shop/db -- sh -ec 'umask 077; echo key > ~/key; echo upload > /mnt/uploads/file; echo draft > /var/tmp/draft'

# The conversion gives it the ID that it has on every other host.
shop=supnode-2084219534
exits 1 on 2 /usr/share/supnode/setup-accounts --convert | has 'systemctl stop supnode'
on 2 sh -ec 'systemctl stop supnode; /usr/share/supnode/setup-accounts --convert > /root/advice; /usr/share/supnode/setup-accounts --convert
  sed -n "s,PATH,/mnt/uploads,g; s/^shop: //p" /root/advice | sh -e; systemctl start supnode'
await "supnode exec shop/db -- id -un | grep -x $shop"
supnode exec shop/db -- sh -c 'cat ~/key /var/lib/supnode-apps/1/key /mnt/uploads/file /var/tmp/draft' | xargs | has 'key key upload draft'
supnode nodes undrain n1
try -- true
supnode stop shop/db --now
supnode volumes move shop/data n1
supnode apply shop.yaml
supnode restart shop/db
supnode exec shop/db -- sh -c 'cat "$DATA/db/users"' | uniq | xargs | has "supnode supnode-app1 $shop"
supnode run --from shop/idle -- cat /mnt/uploads/file | has upload
exits 1 try -- cat /mnt/uploads/file | has 'Permission denied'

# An app's commands share their temporary directories, and nobody else does.
temp='/tmp/export /var/tmp/export /dev/shm/export'
supnode exec shop/db -- sh -ec "printf '#!/bin/sh\necho customers\n' | tee $temp; chmod 755 $temp"
supnode exec shop/idle -- /tmp/export | has customers
supnode run --from shop/idle -- cat $temp | grep -c customers | has 3
exits 1 try -- grep -rsl customers /tmp /var/tmp /dev/shm
exits 2 on 1 setpriv --reuid nobody grep -rs customers /tmp /var/tmp /dev/shm
supnode run probed --node n1 --ready-command test --ready-command=-e --ready-command /tmp/up -- sh -c 'touch /tmp/up; exec sleep 1000'
on 1 install /bin/true /tmp/program
exits 1 try -- /tmp/program | has 'each app has its own /tmp'
on 1 sh -ec 'printf "d %s 1777 root root 0\n" /tmp /var/tmp | systemd-tmpfiles --clean /dev/stdin /run/tmpfiles.d/supnode-apps.conf'
supnode exec shop/db -- sh -ec 'test ! -e /tmp/export; touch /tmp/new'

# A running command keeps its directories and its name when the host clears /tmp or adds a user.
supnode run tidy --node n1 -- sh -c 'while sleep 0.2; do
  round=$(cat /etc/round 2>&1); touch /tmp/own && grep -q "^supnode-$(id -u):" /etc/passwd && echo "works $round"; done'
on 1 sh -ec 'rm -rf /tmp/* || true; useradd --system monitor; echo afterwards > /etc/round'
await 'supnode logs tidy | has "works afterwards"'
on 1 sh -ec 'test -e /tmp/supnode-apps/*/own; test ! -e /tmp/own; ! grep ^supnode-2 /etc/passwd'
supnode rm --force tidy

# The proxy has no privileges, and a visitor does not come from a loopback address.
curl -sf 10.0.0.1:8080/app.py | has source-code
await 'supnode logs shop/db | grep "^10.0.0.1 .*app.py"'
on 1 grep -E '^(Uid|CapEff)' "/proc/$(on 1 pgrep -u supnode-proxy)/status" | has 'CapEff:	0000000000000000'

# Another app finds nothing, even if it knows the paths.
read -r paths < <(supnode exec shop/db -- sh -c 'echo "$DATA" "$BUNDLE_DIR" "$FILES_DIR" "$HOME" /proc/$PPID/cmdline')
for path in $paths /var/lib/supnode /etc/supnode/{secrets.key,n1-key.pem}; do
  exits 1 try -- test -r "$path"
done
exits 2 try -- grep -rE 'private-setting|source-code' /var/cache/supnode | exits 1 grep -E 'app\.(conf|py)'
exits 1 try -- /usr/bin/supnode --addr unix:/run/supnode/admin.sock status | has 'permission denied'
exits 1 try --user root -- id | has 'not allowed'

# Real programs need an entry in the password database, and a home.
try -- sh -ec 'cd; ssh-keygen -qN "" -t ed25519 -f key; ssh -G example.com; git config --global user.name shop; test -s .gitconfig'
for initdb in /usr/lib/postgresql/*/bin/initdb; do
  [ ! -x "$initdb" ] || try -- sh -c "$initdb -N \$HOME/db" | has Success
done
try -- /usr/bin/busybox whoami | has supnode-2 # it reads only /etc/passwd

# Other services find the account through nss-systemd, and so does a command after useradd has replaced /etc/passwd.
on 1 sh -ec 'printf "%s: files systemd\n" passwd group > /etc/nsswitch.conf; cp /etc/passwd /etc/passwd+; mv /etc/passwd+ /etc/passwd'
on 1 id -un 2084219534 | has $shop
supnode exec shop/idle -- ssh -G example.com | has "user $shop"

# A node that may not mount keeps running commands, and says what they share.
on 2 sh -ec 'printf "[Service]\nCapabilityBoundingSet=~CAP_SYS_ADMIN\n" > /etc/systemd/system/supnode.service.d/limit.conf
  systemctl daemon-reload; systemctl restart supnode'
await 'supnode status | has "apps can read each other"'
await 'supnode run "try$RANDOM" --wait --node n2 -- id -un | has supnode-app'
exits 1 supnode run strict --wait --node n2 --user auto -- true | has 'user: auto is refused'
exits 1 on 2 /usr/share/supnode/setup-accounts --convert | has 'install nss-systemd'
echo passed
