needs curl
program /opt/shop/web
ip address add 192.0.2.7/32 dev lo
start_node 1 'routes: {http: ":80", https: ":443", acme: {directory: self-signed}}'
get() { curl -sSik --noproxy '*' --connect-to ::127.0.0.1: "$@" https://staging.example.com/cart; }
shows 'secrets put site-users'
example 'password: site-users' | supnode apply -
await 'get | has 403 | has "127.0.0.1 is not allowed"'
get --interface 192.0.2.7 | has 401 | has max-age=31536000
get --interface 192.0.2.7 -u 'guest:correct horse' | has /cart | has noindex | has private | exits 1 grep -i '^authorization'
