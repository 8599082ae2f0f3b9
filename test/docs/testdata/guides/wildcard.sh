# Pebble is the authority, and its name server the DNS provider. This node has no TLS and no tokens.
for name in curl openssl /usr/bin/lego pebble pebble-challtestsrv; do needs $name; done
program /opt/shop/web
mkdir cluster
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca -addext subjectAltName=IP:127.0.0.1 \
  -keyout key.pem -out cluster/ca.pem 2> /dev/null
echo '{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
  "certificate": "cluster/ca.pem", "privateKey": "key.pem"}}' > pebble.json
pebble-challtestsrv -dns01 127.0.0.1:8053 -management 127.0.0.1:8055 -http01 '' -https01 '' -tlsalpn01 '' > dns.log 2>&1 &
PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver 127.0.0.1:8053 > pebble.log 2>&1 &
script_at bin/provider '[ "$1" = present ] || exit 0
curl -sS --noproxy "*" -d "{\"host\": \"$2\", \"value\": \"$3\"}" 127.0.0.1:8055/set-txt'
script_at bin/lego "export EXEC_PATH=$PWD/bin/provider EXEC_POLLING_INTERVAL=1 EXEC_SEQUENCE_INTERVAL=1
LEGO_CA_CERTIFICATES=$PWD/cluster/ca.pem exec /usr/bin/lego --server https://127.0.0.1:14000/dir \\
  --dns.resolvers 127.0.0.1:8053 --dns.disable-cp \"\$@\""
start_node 1 'routes: {http: ":80", https: ":443"}'
for name in dns-token lego-token; do echo unchecked | supnode secrets put $name; done
example 'id: lego' | sed "s,https://10.0.0.1:8101,$SUPNODE_ADDR,; s,digitalocean,exec,; s,lego --path,$PWD/bin/&," > certs.yaml
await 'curl -sk --noproxy "*" https://127.0.0.1:15000/roots/0 > root.pem'
shows 'apply certs.yaml'

echo '{name: shop, children: [{id: web, command: /opt/shop/web, route: {hosts: ["*.example.com"], tls: shop-cert}}]}' | supnode apply -
await 'curl -sS --noproxy "*" --connect-to ::127.0.0.1: --cacert root.pem https://anna.example.com | has anna.example.com'
served() { openssl s_client -connect 127.0.0.1:443 -servername anna.example.com < /dev/null 2> /dev/null | openssl x509 -noout -serial; }
first=$(served)
supnode schedules run certs/lego --wait | has 'version 2'
await '[[ $(served) = serial=* && $(served) != "$first" ]]'
