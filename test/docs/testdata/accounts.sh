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

# The conversion of the changelog. The volume follows the app to its new account, and to another one on n1.
on 2 sh -ec '/usr/share/supnode/setup-accounts; systemctl restart supnode'
await 'supnode exec shop/db -- id -un | grep -x supnode-app1'
supnode nodes undrain n1
try -- true
supnode stop shop/db --now
supnode volumes move shop/data n1
supnode apply shop.yaml
supnode restart shop/db
supnode exec shop/db -- sh -c 'cat "$DATA/db/users"' | uniq | xargs | has 'supnode supnode-app1 supnode-app2'
supnode run --from shop/idle -- id -un | has supnode-app2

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
echo passed
