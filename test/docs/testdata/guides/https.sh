needs /usr/bin/gunicorn
needs /usr/bin/django-admin
mount -n -t tmpfs tmpfs /srv
(cd /srv && /usr/bin/django-admin startproject shop)
example 'ALLOWED_HOSTS' >> /srv/shop/shop/settings.py
cat > /srv/shop/shop/urls.py << 'END'
from django.http import HttpResponse
from django.urls import path
urlpatterns = [path("", lambda r: HttpResponse(f"{r.scheme} for {r.headers.get('X-Forwarded-For')}"))]
END
# A public authority needs a real domain. Other tests order certificates from Pebble.
start_node 1 "$(example 'acme:' | sed 's/"https:[^"]*"/self-signed/')"
example 'name: shop' > shop.yaml
shows 'supnode apply'
get() { curl -sS --noproxy '*' --connect-to ::127.0.0.1: "$@"; }
await 'get -kL http://shop.example.com | has "https for 127.0.0.1"'
shows 'certificates renew'

sed 's/route: .*/route: {hosts: [shop.example.com], redirect_from: [www.example.com]}/' shop.yaml | supnode apply -
await 'get -kI "https://www.example.com/a?b" | has "https://shop.example.com/a?b"'

supnode tls init --dir tls shop=shop.example.com
cp tls/shop.pem fullchain.pem
cp tls/shop-key.pem key.pem
shows 'fullchain.pem'
sed 's/route: .*/route: {hosts: [shop.example.com], tls: shop-cert}/' shop.yaml | supnode apply -
await 'get --cacert tls/ca.pem https://shop.example.com | has "https for"'

start_node 2 "$(example 'keep its X-Forwarded')"
sed 's/route: .*/route: {hosts: [shop.example.com], tls: off}/' shop.yaml | supnode apply -
await 'get -H "X-Forwarded-For: 192.0.2.1" http://shop.example.com:8080 | has "for 192.0.2.1"'
