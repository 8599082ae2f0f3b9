## Store the hash of a password
push library/caddy:2 'CMD ["caddy"]' 'ENV PATH=/usr/bin' 'ENV HOME=/data' 'ENV XDG_CONFIG_HOME=/config' 'ENV XDG_DATA_HOME=/data'
docker() { "${@:4}"; }
# The sample app needs a database.
sed -i 's,^    container_port: 3000,&\n    command: python3\n    args: [-m\, http.server\, 3000],' staging.yaml
block > disks/staging.log 2>&1
staging() { command curl -si --cacert root.pem --resolve staging.example.com:443:10.0.0.1 "$@" https://staging.example.com; }
await 'staging | has " 401"'
await 'staging -u "guest:correct horse" | has " 200"'
staging --request-target /webhooks/payment | has " 404" > /dev/null # the sample app's own answer
