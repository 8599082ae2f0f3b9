needs /usr/bin/gunicorn
mount -n -t tmpfs tmpfs /srv
install -D /dev/stdin /srv/shop/shop.py << 'END'
def app(environ, respond):
    respond("200 OK", [])
    return [f"{environ.get('HTTP_X_FORWARDED_PROTO')} for {environ.get('HTTP_X_FORWARDED_FOR')}".encode()]
END
# A public authority needs a real domain. Other tests order certificates from Pebble.
start_node 1 "$(example 'acme:' | sed 's/"https:[^"]*"/self-signed/')"
example 'name: shop' > shop.yaml
supnode apply shop.yaml | has https://shop.example.com
get() { curl -sS --noproxy '*' --connect-to ::127.0.0.1: "$@"; }
await 'get -kL http://shop.example.com | has "https for 127.0.0.1"'

supnode tls init --dir tls shop=shop.example.com
cp tls/shop.pem fullchain.pem
cp tls/shop-key.pem key.pem
eval "$(example 'fullchain.pem')"
sed 's/route: .*/route: {hosts: [shop.example.com], tls: shop-cert}/' shop.yaml | supnode apply -
await 'get --cacert tls/ca.pem https://shop.example.com | has "https for"'

start_node 2 "$(example 'trusted_proxies')"
sed 's/route: .*/route: {hosts: [shop.example.com], tls: off}/' shop.yaml | supnode apply -
await 'get -H "X-Forwarded-For: 192.0.2.1" http://shop.example.com:8080 | has "for 192.0.2.1"'
